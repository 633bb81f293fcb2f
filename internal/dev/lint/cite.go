package lint

import (
	"regexp"
	"strconv"
	"strings"
)

var (
	citation   = regexp.MustCompile(`\bspec ((?:[A-Z][0-9]+)(?:(?:,|-| and| to|, and) ?[A-Z][0-9]+)*)`)
	ruleOrDash = regexp.MustCompile(`[A-Z][0-9]+|-|to`)
	// candidate matches at least each citation. Its literal prefix makes it much faster than the other patterns.
	candidate = regexp.MustCompile(`spec[\s/#>]+[A-Z][\w\s,/#>-]*`)
	// commentBreak joins a citation that runs over the end of a comment's line.
	commentBreak = regexp.MustCompile(`\s*\n\s*(?://|#|>)?\s*`)
)

// Cited returns the rules of the specification that a text cites, with those inside ranges like T1-T5.
func Cited(text string) []string {
	var rules []string
	var excerpts []string
	for _, at := range candidate.FindAllStringIndex(text, -1) {
		excerpts = append(excerpts, text[max(at[0]-1, 0):at[1]]) // the byte before it shows whether a word begins
	}
	text = commentBreak.ReplaceAllString(strings.Join(excerpts, ". "), " ")
	for _, m := range citation.FindAllStringSubmatch(text, -1) {
		ranged := false
		for _, part := range ruleOrDash.FindAllString(m[1], -1) {
			switch {
			case part == "-" || part == "to":
				ranged = true
			case ranged:
				rules = append(rules, between(rules[len(rules)-1], part)...)
				ranged = false
			default:
				rules = append(rules, part)
			}
		}
	}
	return rules
}

// between returns the rules after from, up to and with to: T2 to T5 behind T1.
func between(from, to string) []string {
	first, _ := strconv.Atoi(from[1:])
	last, _ := strconv.Atoi(to[1:])
	if from[0] != to[0] || last-first > 50 {
		return []string{to}
	}
	var rules []string
	for i := first + 1; i <= last; i++ {
		rules = append(rules, to[:1]+strconv.Itoa(i))
	}
	return rules
}
