// Package terminal shows text and progress to people. Text from users and from other machines
// passes through it, so that it cannot send commands to a terminal.
package terminal

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/term"
)

// IsControl reports whether a terminal would act on a character instead of showing it. That
// includes the characters that reverse the direction of the text after them.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// OneLine replaces the control characters in a user's text with spaces, so that it can neither
// break a table nor send commands to the terminal.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if IsControl(r) {
			return ' '
		}
		return r
	}, s)
}

// PrintLine prints a line without control characters.
func PrintLine(to io.Writer, format string, args ...any) {
	fmt.Fprintln(to, OneLine(fmt.Sprintf(format, args...)))
}

// Is reports whether w is a terminal.
func Is(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Bytes is a number of bytes, which people see in binary units.
type Bytes int64

// String gives three digits and a unit.
func (n Bytes) String() string {
	const step = 1024
	if n < step {
		return fmt.Sprintf("%d B", int64(n))
	}
	v, unit := float64(n), 0
	for v >= step && unit < len(" KMGTPE")-1 {
		v, unit = v/step, unit+1
	}
	return fmt.Sprintf("%.1f %ciB", v, " KMGTPE"[unit])
}
