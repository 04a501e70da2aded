package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/term"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// isControl reports whether a terminal would act on a character instead of showing it. That
// includes the characters that reverse the direction of the text after them.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// oneLine replaces the control characters in a user's text with spaces, so that it can neither
// break a table nor send commands to the terminal.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, s)
}

// plainLines is oneLine for text of several lines. It keeps line feeds and tabs.
func plainLines(s string) string {
	return strings.Map(func(r rune) rune {
		if isControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, s)
}

// csi matches the escape sequences with which guests set colors and move the cursor (ECMA-48, 5.4).
var csi = lazyregexp.New(`\x1b\[[0-?]*[ -/]*[@-~]`)

// withoutEscapes makes a guest's console log safe to show on a terminal.
func withoutEscapes(log string) string {
	return plainLines(strings.ReplaceAll(csi.ReplaceAllString(log, ""), "\r\n", "\n"))
}

// printLine prints a line without control characters.
func printLine(to io.Writer, format string, args ...any) {
	fmt.Fprintln(to, oneLine(fmt.Sprintf(format, args...)))
}

// printRow prints a row of a table.
func printRow(to io.Writer, values ...any) {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = cell(v)
	}
	fmt.Fprintln(to, strings.Join(cells, "\t"))
}

// indented puts each item on an indented line of its own.
func indented(items []string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString("\n  " + oneLine(item))
	}
	return b.String()
}

// escapeControls escapes the control characters that JSON allows in strings unescaped. The JSON
// value stays the same.
func escapeControls(encoded []byte) []byte {
	var b bytes.Buffer
	for _, r := range string(encoded) {
		if r >= ' ' && isControl(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.Bytes()
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
