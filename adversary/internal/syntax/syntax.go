// Package syntax has what the parser and the shrinker of behaviours share.
package syntax

// Split cuts s at the commas outside parentheses.
func Split(s string) (out []string, balanced bool) {
	depth, from := 0, 0
	for i := range len(s) {
		switch s[i] {
		case '(':
			depth++
		case ')':
			depth--
		case ',':
			if depth == 0 {
				out, from = append(out, s[from:i]), i+1
			}
		}
		if depth < 0 {
			break
		}
	}
	return append(out, s[from:]), depth == 0
}
