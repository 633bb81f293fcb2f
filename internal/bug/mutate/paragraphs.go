package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// These directories have the files that define the set, and the reasons for which mutations may survive.
const (
	setDir     = "internal/bug/mutate/set"
	reasonsDir = "internal/bug/mutate/survivors"
)

// A remark is what a paragraph says about one of its names.
type remark struct {
	path, reason string
}

// remarks holds the remarks by name.
type remarks map[string]remark

// readRemarks reads the text files of a directory, which is relative to root.
func readRemarks(root, dir string) (remarks, error) {
	entries, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		return nil, fmt.Errorf("%w; run this command in the root of the module", err)
	}
	all := remarks{}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".txt" {
			continue
		}
		path := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		if err := all.parse(path, string(text)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

var untabbed = regexp.MustCompile(`\n([^\t\n].*)`)

// parse adds the remarks of a text, which consists of paragraphs. Each has one or more names, one per line, and then
// their reason, whose lines begin with a tab. Lines that begin with # are comments.
func (all remarks) parse(path, text string) error {
	for paragraph := range strings.SplitSeq(strings.ReplaceAll(text, "\r\n", "\n"), "\n\n") {
		names, reason, _ := strings.Cut(paragraph, "\n\t")
		if stray := untabbed.FindStringSubmatch(reason); stray != nil {
			return fmt.Errorf("%s: an empty line must precede %q", path, stray[1])
		}
		reason = strings.Join(strings.Fields(reason), " ")
		for name := range strings.SplitSeq(names, "\n") {
			switch {
			case name == "" || name[0] == '#':
				continue
			case reason == "":
				return fmt.Errorf("%s: %q has no reason; add one on lines that begin with a tab", path, name)
			case all[name].reason != "":
				return fmt.Errorf("%s: %q has two reasons; keep this one or the one in %s", path, name, all[name].path)
			}
			all[name] = remark{path, reason}
		}
	}
	return nil
}
