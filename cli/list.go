package cli

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// listing describes how a list is printed. Every list goes through it.
type listing[T any] struct {
	columns []column[T]
	extra   []column[T] // appear only if --columns names them, but can be sorted and filtered by
	whole   bool        // without --columns, JSON has the items themselves
	asTyped bool        // the titles are printed without a change of case
}

// printList prints a list that has only its default columns.
func printList[T any](p printer, columns []column[T], items []T) error {
	return listing[T]{columns: columns}.print(p, items)
}

// print applies the list flags and writes the items. A table that goes to a pipe or a file keeps
// its columns, their order and the full IDs, because scripts read it.
func (l listing[T]) print(p printer, items []T) error {
	names := &nameCache{lookUp: p.names}
	all := withProjectName(slices.Concat(l.columns, l.extra), names)
	chosen, err := chooseColumns(all, p.list.columns)
	if err != nil {
		return err
	}
	if p.forPeople() || p.format == asCSV || len(p.list.columns)+len(p.list.filters)+len(p.list.sort) > 0 {
		names.load(referencedIDs(slices.Concat(l.columns, l.extra), items))
	}
	if items, err = filterItems(all, items, p.list.filters, names); err != nil {
		return err
	}
	if err := sortItems(all, items, p.list.sort, names); err != nil {
		return err
	}
	switch {
	case p.json && chosen == nil && l.whole:
		return printJSON(p.to, append([]T{}, items...))
	case p.json:
		if chosen == nil {
			chosen = l.columns
		}
		encoded, err := objects(chosen, items)
		if err != nil {
			return err
		}
		return printJSON(p.to, encoded)
	case p.format == asCSV:
		if chosen == nil {
			chosen = withProjectName(titled(l.columns), names)
		}
		return writeCSV(p, chosen, items)
	case chosen != nil:
		return l.grid(p, chosen, items, names).write(p.to)
	case !p.forPeople():
		return l.grid(p, titled(l.columns), items, names).write(p.to)
	}
	g := l.grid(p, l.columnsForPeople(items), items, names)
	hidden := g.arrange(p.width)
	if err := g.write(p.to); err != nil || len(hidden) == 0 {
		return err
	}
	p.say("Not shown: %s. Use -o wide or --columns.", strings.Join(hidden, ", "))
	return nil
}

func isProjectKey(key string) bool { return key == "project" || key == "project_id" }

// columnsForPeople adds the project to a list that spans several.
func (l listing[T]) columnsForPeople(items []T) []column[T] {
	columns := titled(l.columns)
	isProject := func(c column[T]) bool { return isProjectKey(c.key) }
	if i := slices.IndexFunc(l.extra, isProject); i >= 0 && !slices.ContainsFunc(columns, isProject) {
		project := l.extra[i]
		if slices.ContainsFunc(items, func(x T) bool { return project.of(x) != project.of(items[0]) }) {
			columns = append(columns, project)
		}
	}
	return columns
}

// withProjectName adds the column project_name if there is one for the project.
func withProjectName[T any](columns []column[T], names *nameCache) []column[T] {
	i := slices.IndexFunc(columns, func(c column[T]) bool { return isProjectKey(c.key) })
	if i < 0 || slices.ContainsFunc(columns, func(c column[T]) bool { return c.key == "project_name" }) {
		return columns
	}
	return append(columns, column[T]{"Project name", "project_name", func(x T) any {
		return names.inCell(columns[i].key, cell(columns[i].of(x)))
	}})
}

func (l listing[T]) grid(p printer, columns []column[T], items []T, names *nameCache) *grid {
	g := &grid{noHeader: p.list.noHeader}
	for _, c := range columns {
		title := cmp.Or(c.title, c.key)
		if !l.asTyped {
			title = strings.ToUpper(title)
		}
		out := &gridColumn{key: c.key, title: title}
		for _, item := range items {
			text := p.cell(c.of(item))
			if p.forPeople() {
				text = names.inCell(c.key, text)
			}
			out.cells = append(out.cells, text)
		}
		g.columns = append(g.columns, out)
	}
	return g
}

func writeCSV[T any](p printer, columns []column[T], items []T) error {
	w := csv.NewWriter(p.to)
	if !p.list.noHeader {
		_ = w.Write(namesOf(columns, func(c column[T]) string { return c.key })) // Error reports it.
	}
	for _, item := range items {
		record := namesOf(columns, func(c column[T]) string { return csvCell(c.of(item)) })
		if len(record) == 1 && record[0] == "" { // Readers skip an empty line.
			w.Flush()
			_, _ = io.WriteString(p.to, "\"\"\n")
			continue
		}
		_ = w.Write(record)
	}
	w.Flush()
	return w.Error()
}

var formulaStart = lazyregexp.New(`(^|;)([\s\pZ"]*[-=+@＝＋－＠])`)

// csvCell writes sizes in bytes. It puts an apostrophe before text that a spreadsheet would run as
// a formula, since anyone may have chosen a name. In many locales a semicolon also begins a cell.
func csvCell(value any) string {
	if size, ok := value.(bytesSize); ok {
		return fmt.Sprint(int64(size))
	}
	text := cell(value)
	if _, numeric := number(value); !numeric {
		return formulaStart.ReplaceAllString(text, "$1'$2")
	}
	return text
}

// number returns a value of any numeric type.
func number(value any) (float64, bool) {
	switch v := reflect.ValueOf(value); {
	case v.CanInt():
		return float64(v.Int()), true
	case v.CanUint():
		return float64(v.Uint()), true
	case v.CanFloat():
		return v.Float(), true
	}
	return 0, false
}
