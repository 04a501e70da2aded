package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/terminal"
)

// oneLine and printLine are in nearly every command, so they have short names.
func oneLine(s string) string                            { return terminal.OneLine(s) }
func printLine(to io.Writer, format string, args ...any) { terminal.PrintLine(to, format, args...) }

// plainLines is oneLine for text of several lines. It keeps line feeds and tabs.
func plainLines(s string) string {
	return strings.Map(func(r rune) rune {
		if terminal.IsControl(r) && r != '\n' && r != '\t' {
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
		if r >= ' ' && terminal.IsControl(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.Bytes()
}
