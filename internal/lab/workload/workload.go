// Package workload reads the operations or queries with which a test or benchmark loads a user's application. They come
// one per line, from a file or from the output of a program.
package workload

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"
)

const (
	lineMax  = 16 << 20 // a longer line is an error
	keptMax  = 64 << 20 // a longer input is not repeated from memory, but opened again
	lineCost = 32       // memory for a kept line, beyond its bytes
	ahead    = 256      // lines that are read before they are needed
)

var errEmpty = errors.New("no lines to read; write one operation or query on each line")

// Source yields the lines of an input in their order, and begins again after the last one. The input may be endless.
// Empty lines are skipped. A Source is safe for concurrent use.
type Source struct {
	name   string
	decode func(line []byte) ([]byte, error)
	lines  chan []byte
	err    error // why lines is closed
	stop   context.CancelFunc
	ready  func() // called for each line, and at the end

	warnings io.Writer
	warned   map[string]bool
}

// Open opens a file, or runs "exec:COMMAND" in the shell, and waits for the first line. The encoding of the lines is
// "text", "hex" or "base64". Lines that are probably not meant to be sent are reported to warnings, until Close.
func Open(ctx context.Context, name, encoding string, warnings io.Writer) (*Source, error) {
	s, err := newSource(name, encoding, warnings)
	if err != nil {
		return nil, err
	}
	reading, stop := context.WithCancel(context.WithoutCancel(ctx))
	first := make(chan error, 1)
	s.stop, s.ready = stop, sync.OnceFunc(func() { first <- s.err })
	go func() {
		s.err = fmt.Errorf("%s: %w", name, s.repeat(reading))
		s.ready()
		close(s.lines)
	}()
	select {
	case err = <-first:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func newSource(name, encoding string, warnings io.Writer) (*Source, error) {
	s := &Source{name: name, decode: decoders[encoding], lines: make(chan []byte, ahead), warnings: warnings, warned: map[string]bool{}}
	if s.decode == nil {
		return nil, fmt.Errorf("unknown encoding %q; want text, hex or base64", encoding)
	}
	return s, nil
}

// ReadAll returns the lines of an input that ends. It takes the arguments of Open.
func ReadAll(ctx context.Context, name, encoding string, warnings io.Writer) (lines [][]byte, _ error) {
	s, err := newSource(name, encoding, warnings)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	size := 0
	err = s.read(ctx, func(line []byte) {
		lines = append(lines, line)
		size += len(line) + lineCost
		if size > keptMax {
			stop(fmt.Errorf("the lines need more than %d MiB of memory; shorten the input", keptMax>>20))
		}
	})
	err = cmp.Or(context.Cause(ctx), err)
	if err == nil && size == 0 {
		err = errEmpty
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return lines, nil
}

// Next returns the next line, decoded. The caller may keep it, but must not change it.
func (s *Source) Next(ctx context.Context) ([]byte, error) {
	select {
	case line, ok := <-s.lines:
		if !ok {
			return nil, s.err
		}
		return line, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Close closes the input, and ends its program. It does nothing if s is nil.
func (s *Source) Close() {
	if s == nil {
		return
	}
	s.stop()
	// Opening a named pipe and reading a terminal cannot be interrupted.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for err := error(nil); err == nil; {
		_, err = s.Next(ctx)
	}
}

// repeat sends lines until there is an error.
func (s *Source) repeat(ctx context.Context) error {
	for ctx.Err() == nil {
		var kept [][]byte
		var size int64
		err := s.read(ctx, func(line []byte) {
			kept = append(kept, line)
			size += int64(len(line) + lineCost)
			if size > keptMax {
				kept = nil
			}
			s.send(ctx, line)
		})
		if err != nil {
			return err
		}
		if size == 0 {
			return errEmpty
		}
		for i := 0; kept != nil && ctx.Err() == nil; i = (i + 1) % len(kept) {
			s.send(ctx, kept[i])
		}
	}
	return ctx.Err()
}

func (s *Source) send(ctx context.Context, line []byte) {
	s.ready()
	select {
	case s.lines <- line:
	case <-ctx.Done():
	}
}

// read reads the input once.
func (s *Source) read(ctx context.Context, each func([]byte)) error {
	command, ok := strings.CutPrefix(s.name, "exec:")
	if !ok {
		f, err := os.Open(s.name)
		if err != nil {
			return errors.Unwrap(err) // without the name, which Open adds
		}
		return s.scan(ctx, f, each)
	}
	shell, flag := "sh", "-c"
	if runtime.GOOS == "windows" {
		shell, flag = "cmd", "/C"
	}
	cmd := exec.CommandContext(ctx, shell, flag, command)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err = s.scan(ctx, out, each); err != nil {
		_ = cmd.Process.Kill() // its children end when they write to the closed pipe
	}
	return cmp.Or(err, cmd.Wait())
}

// scan decodes the lines of r, and closes it.
func (s *Source) scan(ctx context.Context, r io.ReadCloser, each func([]byte)) error {
	defer r.Close()
	stop := context.AfterFunc(ctx, func() { _ = r.Close() })
	defer stop()
	lines := bufio.NewScanner(asUTF8(r))
	lines.Buffer(make([]byte, 64<<10), lineMax)
	n := 1
	for ; lines.Scan(); n++ {
		text := bytes.TrimLeft(lines.Bytes(), "\ufeff") // concatenated files have several byte-order marks
		line, err := s.decode(text)
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if len(line) > 0 {
			if bytes.Equal(line, text) { // base64 may begin with slashes
				s.warn(n, line)
			}
			each(line)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than %d bytes", n, lineMax)
	}
	return lines.Err()
}
