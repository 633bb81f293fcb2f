package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const library = "github.com/twothirds-bft/twothirds"

// createModule writes a go.mod that takes the library and its command from the clone.
func (s *service) createModule(ctx context.Context) error {
	fmt.Println("Creating the Go module.")
	sums, err := os.ReadFile(filepath.Join(s.clone, "go.sum"))
	if err != nil {
		return err
	}
	if err := s.write("go.sum", string(sums)); err != nil { // with these, the go command needs no checksum database
		return err
	}
	return run(ctx, s.dir,
		[]string{"go", "mod", "init", "example.com/" + s.name},
		[]string{"go", "mod", "edit", "-require", library + "@v0.0.0", "-replace", library + "=" + s.clone, "-tool", library + "/cmd/twothirds"},
		[]string{"go", "mod", "tidy"},
	)
}

// installClient packs the TypeScript client, which is in no registry, and installs it with the tools that build the page.
// It builds in a temporary directory, and so leaves the clone unchanged.
func (s *service) installClient(ctx context.Context) error {
	fmt.Println("Installing the TypeScript client.")
	scratch, err := os.MkdirTemp("", "twothirds-verifier-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if err := copyPackage(scratch, filepath.Join(s.clone, "verifier")); err != nil {
		return err
	}
	var manifest struct {
		Name, Version   string
		DevDependencies map[string]string
	}
	text, err := os.ReadFile(filepath.Join(scratch, "package.json"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &manifest); err != nil {
		return fmt.Errorf("verifier/package.json: %w", err)
	}

	flags := []string{"--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"}
	err = run(ctx, scratch,
		slices.Concat([]string{"npm", "ci"}, flags),
		[]string{"npm", "pack", "--ignore-scripts=false", "--pack-destination", s.dir},
	)
	if err != nil {
		return err
	}
	packages := []string{"./" + manifest.Name + "-" + manifest.Version + ".tgz"}
	for _, tool := range []string{"esbuild", "typescript"} {
		packages = append(packages, tool+"@"+manifest.DevDependencies[tool])
	}
	return run(ctx, s.dir, slices.Concat([]string{"npm", "install", "--save-dev", "--save-exact"}, flags, packages))
}

// copyPackage copies a JavaScript package without what npm has installed or built in it.
func copyPackage(to, from string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch {
		case e.Name() == "node_modules" || e.Name() == "dist":
		case e.IsDir():
			err = os.CopyFS(target, os.DirFS(source))
		default:
			err = copyFile(target, source)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(to, from string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o600)
}

// run runs commands in dir until one fails, and shows only that one's output.
func run(ctx context.Context, dir string, commands ...[]string) error {
	for _, words := range commands {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "GOWORK=off")
		out, err := cmd.CombinedOutput()
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if err != nil {
			return fmt.Errorf("%s%s: %w", out, strings.Join(words, " "), err)
		}
	}
	return nil
}
