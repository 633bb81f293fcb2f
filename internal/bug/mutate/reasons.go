package main

import (
	"fmt"
	"regexp"
	"strings"
)

// reasonsPath is the file with the reasons for which mutations may survive.
const reasonsPath = "internal/bug/mutate/survivors.txt"

var untabbed = regexp.MustCompile(`\n([^\t\n].*)`)

// parseReasons returns the reason for each mutation that the text names. The text consists of paragraphs. Each has the
// names of one or more mutations, one per line, and then their reason, whose lines begin with a tab. Lines that begin
// with # are comments. Every name must be that of a mutation in all.
func parseReasons(text string, all []*mutation) (map[string]string, error) {
	exists := map[string]bool{}
	for _, m := range all {
		exists[m.name] = true
	}
	reasons := map[string]string{}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		names, reason, _ := strings.Cut(paragraph, "\n\t")
		if stray := untabbed.FindStringSubmatch(reason); stray != nil {
			return nil, fmt.Errorf("%s: an empty line must precede %q", reasonsPath, stray[1])
		}
		reason = strings.Join(strings.Fields(reason), " ")
		for name := range strings.SplitSeq(names, "\n") {
			switch {
			case name == "" || name[0] == '#':
				continue
			case !exists[name]:
				return nil, fmt.Errorf("%s: there is no condition %q; remove the line, or update it if its reason still holds", reasonsPath, name)
			case reason == "":
				return nil, fmt.Errorf("%s: %q has no reason; add one on lines that begin with a tab", reasonsPath, name)
			case reasons[name] != "":
				return nil, fmt.Errorf("%s: %q has two reasons; keep one", reasonsPath, name)
			}
			reasons[name] = reason
		}
	}
	return reasons, nil
}
