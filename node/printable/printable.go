// Package printable makes arbitrary text safe to store in the replicated state and to show to users.
package printable

import (
	"strings"
	"unicode"
)

// Text returns the first n bytes of s as valid UTF-8, with spaces in place of control
// characters. The result is never longer than n bytes.
func Text(s string, n int) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), n)], "?"))
}
