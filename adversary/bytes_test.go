package adversary

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/misuse"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// jsonStore keeps strings from its operations in JSON, which is correct only if it refuses invalid UTF-8.
type jsonStore struct {
	Cells map[string]string

	parse func(op string) (key, value string, ok bool)
}

func (s *jsonStore) Execute(b *pbft.Block) [][]byte {
	for _, op := range b.Ops {
		if key, value, ok := s.parse(string(op.Data)); ok {
			s.Cells[key] = value
		}
	}
	return make([][]byte, len(b.Ops))
}

// Digest avoids JSON, which in Go 1.27 is the same for an invalid byte and for its replacement.
func (s *jsonStore) Digest() pbft.Digest { return sha256.Sum256(fmt.Appendf(nil, "%q", s.Cells)) }

func (s *jsonStore) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(s) }
func (s *jsonStore) Restore(r io.Reader) error  { return json.NewDecoder(r).Decode(s) }

// A snapshot that does not preserve arbitrary bytes is found although the workload has only ASCII, also where the
// application checks everything else about an operation. Applications that refuse or preserve such bytes pass.
func TestArbitraryBytes(t *testing.T) {
	longtest.Slow(t)
	words := func(op string) (key, value string, ok bool) {
		f := strings.Split(op, " ")
		if len(f) != 3 || f[0] != "put" {
			return "", "", false
		}
		return f[1], f[2], true
	}
	text := func(src Source) []byte {
		return fmt.Appendf(nil, "put %d %d", src.Draw("key", 3), src.Draw("value", 10))
	}
	for name, x := range map[string]struct {
		parse  func(op string) (key, value string, ok bool)
		work   func(Source) []byte
		faulty bool
	}{
		"text": {words, text, true},
		"only values are checked": {func(op string) (string, string, bool) {
			key, value, ok := words(op)
			return key, value, ok && utf8.ValidString(value)
		}, text, true},
		"binary with a length": {func(op string) (string, string, bool) {
			if len(op) == 0 || int(op[0]) != len(op)-1 {
				return "", "", false
			}
			return "key", op[1:], true
		}, func(src Source) []byte { return fmt.Appendf(nil, "\x01%d", src.Draw("value", 10)) }, true},
		"everything is checked": {func(op string) (string, string, bool) {
			key, value, ok := words(op)
			return key, value, ok && utf8.ValidString(op)
		}, text, false},
	} {
		t.Run(name, func(t *testing.T) {
			begin := func() *jsonStore { return &jsonStore{Cells: map[string]string{}, parse: x.parse} }
			f := tryAlone(t, ForApp(begin), Workload(x.work))
			require.Equal(t, x.faulty, f != nil, "found: %v", f)
			if f != nil {
				require.Contains(t, f.What, "Restore does not reproduce the state")
				require.Contains(t, f.Text, "not valid UTF-8")
			}
		})
	}
	work := func(src Source) []byte { return misuse.Operation(src.Draw) }
	require.Nil(t, tryAlone(t, ForApp(misuse.Correct), Workload(work)))
}

// tryAlone runs only the test without a cluster.
func tryAlone(t *testing.T, opts ...Option) *solo.Fault {
	t.Helper()
	c := newConfig(opts)
	f, _ := c.tryApplication(c.tester(t, c.soloCluster()), nil, false, child.Here(t))
	return f
}
