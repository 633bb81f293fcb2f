package tlsfiles

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/base/alarm"
	"github.com/twothirds-bft/twothirds/internal/base/secretfile"
)

// source is a set of files that are read together.
type source struct {
	role   string
	files  []string
	secret string // the file with a private key, or ""
	parse  func(texts [][]byte) (*contents, error)

	current  atomic.Pointer[contents]
	failures atomic.Uint64

	texts           [][]byte // from which current was parsed
	renewal, expiry alarm.Alarm
}

// reload reads the files. If they are unusable, as between the replacement of one and the other, the previous contents
// stay in use.
func (s *source) reload() error {
	if s.secret != "" {
		if err := secretfile.Check(s.secret); err != nil {
			return err
		}
	}
	var texts [][]byte
	for _, file := range s.files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		texts = append(texts, text)
	}
	if slices.EqualFunc(texts, s.texts, bytes.Equal) {
		return nil
	}
	next, err := s.parse(texts)
	if err != nil {
		return err
	}
	previous := s.current.Load()
	if previous != nil && truncated(texts[0]) {
		return errors.New("the file is truncated")
	}
	invalid := next.invalid()
	if previous != nil && previous.valid() && invalid != nil {
		return fmt.Errorf("the new certificate is valid only from %v to %v", invalid.NotBefore, invalid.NotAfter)
	}
	s.texts = texts
	s.current.Store(next)
	return nil
}

// truncated reports whether a text ends within a PEM block, which the parsers would ignore.
func truncated(text []byte) bool {
	last := max(bytes.LastIndex(text, []byte("\n-----BEGIN")), 0)
	block, _ := pem.Decode(text[last:])
	return block == nil
}

// review reloads the files, and reports what needs the operator.
func (s *source) review() {
	err := s.reload()
	current := s.current.Load()
	about := []any{"subject", current.decisive.Subject.String(), "expires", current.decisive.NotAfter}
	if err != nil {
		s.failures.Add(1)
		s.renewal.Raise(slog.LevelWarn, "cannot reload a certificate, so the previous one stays in use; repair its files before the next start",
			append(about, "err", err)...)
	} else {
		s.renewal.Clear("the files of the certificate are usable again", about...)
	}
	switch {
	case !current.valid():
		s.expiry.Raise(slog.LevelError, "a certificate has expired or is not valid yet; replace its files, or correct the clock", about...)
	case current.expiring():
		s.expiry.Raise(slog.LevelWarn, "a certificate is about to expire; replace its files", about...)
	default:
		s.expiry.Clear("the certificate was renewed", about...)
	}
}
