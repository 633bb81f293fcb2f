package shrink

import (
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/internal/syntax"
)

// parts returns simpler behaviours than the one that text names, simplest first: its parts, text without one part, and
// text with a simpler part. Some of them may be invalid.
func parts(text string) []string {
	name, rest, ok := strings.Cut(text, "(")
	if !ok || !strings.HasSuffix(rest, ")") {
		return nil
	}
	args, _ := syntax.Split(strings.TrimSuffix(rest, ")"))
	var out, inner []string
	form := func(args []string) string { return name + "(" + strings.Join(args, ",") + ")" }
	for i, a := range args {
		out = append(out, a)
		if len(args) > 2 {
			inner = append(inner, form(append(append([]string(nil), args[:i]...), args[i+1:]...)))
		}
		for _, p := range parts(a) {
			inner = append(inner, form(append(append(append([]string(nil), args[:i]...), p), args[i+1:]...)))
		}
	}
	return append(out, inner...)
}
