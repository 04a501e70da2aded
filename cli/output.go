package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kilonova/kilonova/internal/terminal"
)

// printer writes results, for people or for programs.
type printer struct {
	to     io.Writer
	json   bool      // the format is JSON, or YAML, which to then converts
	format string    // as --output says
	width  int       // of the terminal that a table goes to; 0 if it goes elsewhere
	notes  io.Writer // standard error
	list   listFlags
	names  nameLookup // may be nil
}

// column is one property in the output: a column of a list, or a line of a single item.
type column[T any] struct {
	title string // shown in tables; a column without a title appears only in JSON
	key   string // the JSON key, which programs depend on and which never changes
	of    func(T) any
}

// titled returns the columns that tables show.
func titled[T any](columns []column[T]) []column[T] {
	return slices.DeleteFunc(slices.Clone(columns), func(c column[T]) bool { return c.title == "" })
}

// notInPipes returns columns that people and JSON get. A table in a pipe leaves them out, so that it
// keeps the lines that scripts know.
func notInPipes[T any](p printer, columns ...column[T]) []column[T] {
	columns = slices.Clone(columns)
	for i := range columns {
		if !p.forPeople() {
			columns[i].title = ""
		}
	}
	return columns
}

// printOne writes a line for each property that has a value, or a JSON object.
func printOne[T any](p printer, columns []column[T], item T) error {
	if p.json {
		o, err := object(columns, item)
		if err != nil {
			return err
		}
		return printJSON(p.to, o)
	}
	w := tabwriter.NewWriter(p.to, 0, 4, 2, ' ', 0)
	columns, names := titled(columns), &nameCache{lookUp: p.names}
	if p.forPeople() {
		names.load(referencedIDs(columns, []T{item}))
		if i := slices.IndexFunc(columns, func(c column[T]) bool { return c.key == "name" }); i == 1 && columns[0].key == "id" {
			columns[0], columns[1] = columns[1], columns[0]
		}
	}
	for _, c := range columns {
		if text := p.cell(c.of(item)); text != "" {
			fmt.Fprintf(w, "%s\t%s\n", c.title, names.inDetail(c.key, text))
		}
	}
	return w.Flush()
}

func printJSON(to io.Writer, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = to.Write(append(escapeControls(b), '\n'))
	return err
}

// result prints v if JSON was asked for. It is for commands whose other output is prose.
func (p printer) result(v any) error {
	if !p.json {
		return nil
	}
	return printJSON(p.to, v)
}

// object keeps the order of the columns.
func object[T any](columns []column[T], item T) (json.RawMessage, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, c := range columns {
		if i > 0 {
			b.WriteByte(',')
		}
		v, err := json.Marshal(c.of(item))
		if err != nil {
			return nil, fmt.Errorf("print %s: %w", c.key, err)
		}
		fmt.Fprintf(&b, "%q:%s", c.key, v)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// cell is a value as people read it.
func cell(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return oneLine(v)
	case bool:
		if v {
			return "yes"
		}
		return "no"
	case time.Time:
		if v.IsZero() {
			return ""
		}
		return v.UTC().Format(time.RFC3339)
	case []string:
		return oneLine(strings.Join(v, ", "))
	case map[string]string:
		var parts []string
		for _, k := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, k+"="+v[k])
		}
		return oneLine(strings.Join(parts, ", "))
	}
	return oneLine(fmt.Sprint(v))
}

// bytesSize is a number of bytes; people see it in binary units.
type bytesSize = terminal.Bytes
