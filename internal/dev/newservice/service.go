package main

import (
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// example is a directory below examples/ that a service can begin with.
type example struct {
	files   []string // patterns of the files to copy
	start   string   // the command that runs the copy
	hasPage bool
}

// examples has the services that examples/README.md offers for copying.
var examples = map[string]example{
	"tally": {
		files: []string{"main.go", "main_test.go", "add/*.go"},
		start: "go run . --dev",
	},
	"auction": {
		files:   []string{"main.go", "rules.go", "tables.go", "auction_test.go", "dev/*.go", "page/*.ts", "page/*.css", "page/*.html"},
		start:   "npm start",
		hasPage: true,
	},
}

// templates has the files that only a copy needs, in a directory for each example and in one for all. MYAPP stands for
// the name of the service in them. Their names lose the extension .txt, which hides them from the tools of this repository.
//
//go:embed all:files
var templates embed.FS

// service is a copy of an example.
type service struct {
	clone   string // the root of the repository
	from    string
	example example
	dir     string
	name    string // of the program, of its module and of its systemd unit
}

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9]+([._-][A-Za-z0-9]+)*$`)
	// The go command would take such a name for a major version, or the program would collide with the command for operators
	// or with a file of the service.
	reservedName = regexp.MustCompile(`^(v[0-9]+|twothirds|add|deploy|dev|net|node_modules|page|vendor|.*\.(go|json|md|mod|sum))$`)
)

func newService(clone, from, dir string) (*service, error) {
	example, ok := examples[from]
	if !ok {
		return nil, fmt.Errorf("FROM=%q is no service to copy; choose %s", from, strings.Join(slices.Sorted(maps.Keys(examples)), " or "))
	}
	clone, err := filepath.Abs(clone)
	if err != nil {
		return nil, err
	}
	dir, err = absolute(dir)
	if err != nil {
		return nil, err
	}
	name := filepath.Base(dir)
	switch {
	case !validName.MatchString(name):
		return nil, fmt.Errorf("the directory's name %q would also be the program's; use ASCII letters and digits, joined by '-', '_' or '.'", name)
	case reservedName.MatchString(name):
		return nil, fmt.Errorf("the program cannot have the name %q, which is in use; choose another name for the directory", name)
	}
	return &service{clone: clone, from: from, example: example, dir: dir, name: name}, nil
}

// writeFiles writes all files that need no other program.
func (s *service) writeFiles() error {
	for _, step := range []func() error{s.copyExample, s.copyTemplates, s.deriveDeployment} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (s *service) copyExample() error {
	source := os.DirFS(filepath.Join(s.clone, "examples", s.from))
	for _, pattern := range s.example.files {
		names, _ := fs.Glob(source, pattern)
		if len(names) == 0 {
			return fmt.Errorf("%s has no file examples/%s/%s; run the command in the root of a complete clone", s.clone, s.from, pattern)
		}
		for _, name := range names {
			text, err := fs.ReadFile(source, name)
			if err != nil {
				return err
			}
			renamed := strings.Replace(string(text), "// Command "+s.from+" ", "// Command "+s.name+" ", 1)
			if err := s.write(name, renamed); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *service) copyTemplates() error {
	for _, dir := range []string{"files/all", path.Join("files", s.from)} {
		err := fs.WalkDir(templates, dir, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := templates.ReadFile(name)
			if err != nil {
				return err
			}
			target := strings.TrimSuffix(strings.TrimPrefix(name, dir+"/"), ".txt")
			return s.write(target, strings.ReplaceAll(string(text), "MYAPP", s.name))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *service) write(name, text string) error {
	file := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o644)
}
