package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// files maps names in an archive to paths on disk.
type files map[string]string

// legalText matches the path of a licence or a notice, and of anything in a directory of licences.
var legalText = regexp.MustCompile(`(^|/)(LICEN[CS]E|COPYING|NOTICE|PATENTS|licenses/)`)

// addLicenses adds the licences and notices of the other modules that a program links. Most of them require that their
// text accompanies a binary.
func (f files) addLicenses(p program, env []string) error {
	list, err := p.runGo(env, "list", "-buildvcs=false", "-deps", "-f", "{{with .Module}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}")
	if err != nil {
		return err
	}
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(list))) {
		if name, dir, _ := strings.Cut(strings.TrimSpace(line), " "); !strings.HasPrefix(name, module) {
			if err := f.addModule(name, dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// addModule searches the whole module, because code that it has taken from elsewhere has a licence of its own.
func (f files) addModule(name, dir string) error {
	found := false
	err := fs.WalkDir(os.DirFS(dir), ".", func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && legalText.MatchString(file) {
			f[path.Join("licenses", name, file)], found = filepath.Join(dir, file), true
		}
		return err
	})
	if err == nil && !found {
		return fmt.Errorf("found no licence of %s in %s; check whether it may be distributed", name, dir)
	}
	return err
}
