// Command newservice copies an example into a module of its own, with its tests, its client and its deployment files.
// `make new` runs it in the root of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

func main() {
	from := flag.String("from", "tally", "`name` of the example")
	flag.Parse()
	log.SetFlags(0)
	if flag.NArg() != 1 || flag.Arg(0) == "" {
		log.Fatal("name the new service's directory, as in 'make new DIR=../myapp'")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	s, err := newService(".", *from, flag.Arg(0))
	if err == nil {
		err = s.create(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("Created the service %s in %s. Its README.md lists the commands. Begin with this one there:\n\n  %s\n", s.name, s.dir, s.example.start)
}

// create writes the service. If that fails, it leaves the directory as it was, so that the command can be repeated.
func (s *service) create(ctx context.Context) (err error) {
	entries, err := os.ReadDir(s.dir)
	existed := !errors.Is(err, fs.ErrNotExist)
	switch {
	case existed && err != nil:
		return fmt.Errorf("%w; name a new directory", err)
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty; name a new directory", s.dir)
	}
	if _, err := exec.LookPath("npm"); err != nil && s.example.hasPage {
		return fmt.Errorf("the page of the %s needs Node.js 26.15.1 and npm; install them", s.from)
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.remove(existed))
		}
	}()

	if err := s.writeFiles(); err != nil {
		return err
	}
	if err := s.createModule(ctx); err != nil {
		return err
	}
	if s.example.hasPage {
		return s.installClient(ctx)
	}
	return nil
}

func (s *service) remove(keepDir bool) error {
	if !keepDir {
		return os.RemoveAll(s.dir)
	}
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
	}
	return err
}

// absolute also expands a leading tilde, which zsh leaves in an argument such as DIR=~/myapp.
func absolute(dir string) (string, error) {
	if rest, ok := strings.CutPrefix(dir, "~/"); ok {
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	return filepath.Abs(dir)
}
