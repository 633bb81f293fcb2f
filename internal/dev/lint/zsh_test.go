package lint

import (
	"go/token"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the commands of the README, the tutorial and the auction's README can be pasted into zsh with its default
// options, as on macOS. Their tests use other shells, and a script in zsh would not show what an interactive one does.

// zshFaults has what zsh treats otherwise than Bash. The patterns see a line without its single-quoted text, and unless
// inQuotes is set, also without its double-quoted text.
var zshFaults = []struct {
	pattern  *regexp.Regexp
	inQuotes bool
	advice   string
}{
	{regexp.MustCompile(`(^|\s)#`), false, "zsh passes a comment to the command; move it out of the block"},
	{regexp.MustCompile(`\$\(jobs\b`), true, "a subshell of zsh has no jobs; keep the process ids in an array or in files"},
	{regexp.MustCompile(`[?*]|\[\S`), false, "zsh fails on a pattern that matches no file, and has no array element 0; quote it, or use no subscript"},
	{regexp.MustCompile(`\$\{?\w+\[\d`), true, "zsh numbers the elements of an array from 1; use no subscript"},
	{regexp.MustCompile(`\s=\w`), false, "zsh replaces =word with the path of a command; quote it"},
	{regexp.MustCompile(`![^\s;]`), true, "zsh expands ! from its history; put a space after it, or use single quotes"},
	{regexp.MustCompile(`(^|\s)\$\{?[a-zA-Z_]\w*\}?($|[\s;])`), false, "zsh does not split a variable into words; quote it, or use an array"},
}

var quoted = regexp.MustCompile(`'[^']*'|"[^"]*"`)

// checkZsh returns the faults in the sh blocks of a page.
func checkZsh(name, page string) (found []finding) {
	inBlock := false
	for i, line := range strings.Split(page, "\n") {
		if language, fence := strings.CutPrefix(strings.TrimSpace(line), "```"); fence {
			inBlock = language == "sh" || language == "bash"
			continue
		}
		for _, fault := range zshFaults {
			text := quoted.ReplaceAllStringFunc(line, func(q string) string {
				if fault.inQuotes && q[0] == '"' {
					return q
				}
				return "''"
			})
			if inBlock && fault.pattern.MatchString(text) {
				found = append(found, finding{token.Position{Filename: name, Line: i + 1}, fault.advice})
			}
		}
	}
	return found
}

func TestZsh(t *testing.T) {
	for _, name := range []string{"README.md", "docs/tutorial.md", "examples/auction/README.md"} {
		report(t, checkZsh(name, pageText(t, name)))
	}
}

func TestZshNoticesFaults(t *testing.T) {
	for line, want := range map[string]int{
		`go test   # all`:         1,
		`kill $(jobs -p)`:         1,
		`curl host/readyz?full`:   1,
		`rm net/*/log`:            1,
		`pid[i]=$!`:               1,
		`kill "${pid[0]}"`:        1,
		`echo =word`:              1,
		`pids+=($!)`:              1,
		`kill $pids`:              1,
		`pids+=( $! )`:            0,
		`kill "${pids[@]}"`:       0,
		`curl 'host/a?b #c' r$i/`: 0,
	} {
		require.Len(t, checkZsh("page.md", "# Title?\n```sh\n"+line+"\n```\nText!?"), want, line)
	}
}
