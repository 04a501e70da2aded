package cli

import (
	"bufio"
	"cmp"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rivo/uniseg"
)

const (
	columnGap = 2

	// A column is left out rather than cut below comfortableWidth. Only when just the essential
	// columns remain are they cut further, down to narrowestWidth.
	comfortableWidth = 24
	narrowestWidth   = 8
)

// proseKeys are the columns whose text is wrapped instead of cut.
var proseKeys = []string{"message", "reason", "fault", "last_fault", "last_error"}

// essentialKeys are the columns that a narrow terminal keeps, besides the first and those of proseKeys.
var essentialKeys = []string{"id", "status", "state", "note", "source", "object", "action", "result", "created", "time"}

// minorKeys are the columns that a narrow terminal loses first. The others go from right to left.
var minorKeys = []string{"zone", "role", "version", "image", "mac", "uploaded_bytes", "request_id", "device_owner"}

// grid is a table of texts.
type grid struct {
	columns  []*gridColumn
	noHeader bool
	fitted   bool // the widths are set, in the cells of a terminal
}

type gridColumn struct {
	key, title string
	cells      []string
	width      int
}

func (c *gridColumn) naturalWidth(measure func(string) int) int {
	width := measure(c.title)
	for _, text := range c.cells {
		width = max(width, measure(text))
	}
	return width
}

// arrange puts the name first and the ID last. Unless width is 0, it also shortens the IDs and fits
// the table into that width. It returns the keys of the columns for which there was no space.
func (g *grid) arrange(width int) (hidden []string) {
	rank := map[string]int{}
	if slices.ContainsFunc(g.columns, func(c *gridColumn) bool { return c.key == "name" }) {
		rank = map[string]int{"name": -2, "project": -1, "project_id": -1, "id": 1}
	} else if slices.ContainsFunc(g.columns[0].cells, isUUID) {
		rank["id"] = 1
	}
	slices.SortStableFunc(g.columns, func(a, b *gridColumn) int { return cmp.Compare(rank[a.key], rank[b.key]) })
	if width > 0 {
		g.columns = slices.DeleteFunc(g.columns, func(c *gridColumn) bool { return len(c.cells) > 0 && strings.Join(c.cells, "") == "" })
	}
	for _, c := range g.columns {
		if width > 0 && c.key == "id" {
			shortenIDs(c.cells)
		}
		for i, text := range c.cells {
			if width > 0 && isUUID(text) && !slices.Contains(literalKeys, c.key) {
				c.cells[i] = shortID(text)
			}
		}
		c.width = c.naturalWidth(uniseg.StringWidth)
	}
	if g.fitted = true; width == 0 || len(g.columns) == 0 {
		return nil
	}
	for _, onlyMinor := range []bool{true, false} {
		for i := len(g.columns) - 1; i > 0 && g.total(comfortableWidth) > width; i-- {
			key := g.columns[i].key
			if slices.Contains(minorKeys, key) || !onlyMinor && !slices.Contains(essentialKeys, key) && !slices.Contains(proseKeys, key) {
				hidden, g.columns = slices.Insert(hidden, 0, key), slices.Delete(g.columns, i, i+1)
			}
		}
	}
	for limit := width; ; limit-- {
		if g.total(limit) <= width || limit <= narrowestWidth {
			for _, c := range g.columns {
				c.width = c.widthWithin(limit)
			}
			return hidden
		}
	}
}

// widthWithin never cuts an ID or a time, which would be useless then. A name gets more space,
// because names often differ only at their ends.
func (c *gridColumn) widthWithin(limit int) int {
	switch c.key {
	case "id", "time", "created":
		return c.width
	case "name":
		return min(c.width, 2*limit-narrowestWidth)
	}
	return min(c.width, limit)
}

// total returns the table's width if no column were wider than limit.
func (g *grid) total(limit int) int {
	total := -columnGap
	for _, c := range g.columns {
		total += c.widthWithin(limit) + columnGap
	}
	return total
}

// shortenIDs shortens the IDs that stay distinct from each other.
func shortenIDs(ids []string) {
	count := map[string]int{}
	for _, id := range ids {
		count[shortID(id)]++
	}
	for i, id := range ids {
		if count[shortID(id)] == 1 {
			ids[i] = shortID(id)
		}
	}
}

// lines returns a cell's text within the column's width.
func (c *gridColumn) lines(text string) (lines []string) {
	for uniseg.StringWidth(text) > c.width {
		if !slices.Contains(proseKeys, c.key) {
			return []string{prefixWithin(text, c.width-1) + "…"}
		}
		line := prefixWithin(text, c.width)
		if i := strings.LastIndex(line, " "); i > 0 && text[len(line)] != ' ' {
			line = line[:i]
		}
		lines, text = append(lines, line), strings.TrimLeft(text[len(line):], " ")
	}
	return append(lines, text)
}

// prefixWithin returns the longest beginning of text that takes at most width cells, or its first character.
func prefixWithin(text string, width int) string {
	for g := uniseg.NewGraphemes(text); g.Next(); {
		start, _ := g.Positions()
		if width -= g.Width(); width < 0 && start > 0 {
			return text[:start]
		}
	}
	return text
}

func (g *grid) write(to io.Writer) error {
	if len(g.columns) == 0 {
		return nil
	}
	measure := uniseg.StringWidth
	if !g.fitted {
		measure = utf8.RuneCountInString // as text/tabwriter counts, which scripts have seen so far
		for _, c := range g.columns {
			c.width = c.naturalWidth(measure)
		}
	}
	w := bufio.NewWriter(to)
	if !g.noHeader {
		g.writeRow(w, measure, func(c *gridColumn) string { return c.title })
	}
	for i := range g.columns[0].cells {
		g.writeRow(w, measure, func(c *gridColumn) string { return c.cells[i] })
	}
	return w.Flush()
}

func (g *grid) writeRow(w *bufio.Writer, measure func(string) int, textOf func(*gridColumn) string) {
	cells, height := make([][]string, len(g.columns)), 0
	for i, c := range g.columns {
		if cells[i] = []string{textOf(c)}; g.fitted {
			cells[i] = c.lines(textOf(c))
		}
		height = max(height, len(cells[i]))
	}
	for row := range height {
		line := ""
		for i, c := range g.columns {
			text := ""
			if row < len(cells[i]) {
				text = cells[i][row]
			}
			if line += text; i < len(g.columns)-1 {
				line += strings.Repeat(" ", max(c.width-measure(text), 0)+columnGap)
			}
		}
		if g.fitted {
			line = strings.TrimRight(line, " ")
		}
		_, _ = w.WriteString(line + "\n") // Flush reports it.
	}
}
