package main

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// codeOrLink matches a fenced block of code, or a Markdown link's target up to its anchor.
var codeOrLink = regexp.MustCompile("(?ms)^```.*?^```" + `|\]\([^()#\s]+`)

// relink returns a file as the archive has it. If a page links to a part of the repository that the archive lacks,
// such as source code, the link then leads to the same commit on the web.
func (r *release) relink(name string, data []byte) []byte {
	if path.Ext(name) != ".md" {
		return data
	}
	web := "https://" + module + "/blob/" + strings.TrimSuffix(r.commit, "-dirty") + "/"
	return codeOrLink.ReplaceAllFunc(data, func(match []byte) []byte {
		relative, isLink := strings.CutPrefix(string(match), "](")
		target := path.Join(path.Dir(name), relative)
		if !isLink || includes(r.shipped, target) || !includes(r.tracked, target) {
			return match
		}
		return []byte("](" + web + target)
	})
}

// includes reports whether target is one of the named files, or a directory above one.
func includes(names []string, target string) bool {
	dir := target + "/"
	return slices.ContainsFunc(names, func(name string) bool { return name == target || strings.HasPrefix(name, dir) })
}
