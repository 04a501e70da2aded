package cli

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

const columnsFlag = "columns"

// listFlagNames are the flags that every list has.
var listFlagNames = []string{columnsFlag, "sort", "filter", "no-header"}

// listFlags are their values.
type listFlags struct {
	columns, sort, filters []string
	noHeader               bool
}

// addListFlags gives the list flags to a command that prints a list.
func addListFlags(cmd *cobra.Command) {
	if !slices.Contains([]string{"list", "history", "assignments", "catalog", "events", "top"}, cmd.Name()) &&
		!slices.Contains([]string{"kilonova quota show", "kilonova project usage", "kilonova server cdrom show", "kilonova node check", "kilonova node devices", "kilonova node cells"}, cmd.CommandPath()) {
		return
	}
	f := cmd.Flags()
	f.StringSliceP(columnsFlag, "c", nil, "print only these columns, e.g. name,status")
	f.StringSlice("sort", nil, "sort by these columns; a minus reverses the order, e.g. status,-name")
	f.StringArray("filter", nil, "only rows with COLUMN=PATTERN, COLUMN!=PATTERN, COLUMN<VALUE, COLUMN>VALUE or a TEXT in any column; may be given more than once")
	f.Bool("no-header", false, "leave out the header line")
}

func readListFlags(cmd *cobra.Command) (l listFlags) {
	values := func(name string) []string { return cmd.Flag(name).Value.(interface{ GetSlice() []string }).GetSlice() }
	l.columns, l.sort, l.filters = values(columnsFlag), values("sort"), values("filter")
	l.noHeader, _ = cmd.Flags().GetBool("no-header")
	return l
}

// findColumn finds a column by its JSON key or its title, in any case.
func findColumn[T any](all []column[T], flag, name string) (column[T], error) {
	normal := strings.NewReplacer(" ", "_", "-", "_")
	wanted := normal.Replace(strings.TrimSpace(name))
	i := slices.IndexFunc(all, func(c column[T]) bool { return strings.EqualFold(c.key, wanted) })
	if i < 0 {
		i = slices.IndexFunc(all, func(c column[T]) bool { return c.title != "" && strings.EqualFold(normal.Replace(c.title), wanted) })
	}
	if i < 0 {
		keys := slices.Compact(slices.Sorted(slices.Values(namesOf(all, func(c column[T]) string { return c.key }))))
		return column[T]{}, usagef("--%s: this list has no column %q: use one of %s", flag, name, strings.Join(keys, ", "))
	}
	return all[i], nil
}

// chooseColumns returns nil if no column is named.
func chooseColumns[T any](all []column[T], names []string) (chosen []column[T], err error) {
	for _, name := range names {
		c, err := findColumn(all, columnsFlag, name)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(chosen, func(x column[T]) bool { return x.key == c.key }) {
			chosen = append(chosen, c)
		}
	}
	return chosen, nil
}

// filterItems returns a new slice with the items that pass all filters.
func filterItems[T any](all []column[T], items []T, filters []string, names *nameCache) ([]T, error) {
	items = slices.Clone(items)
	for _, filter := range filters {
		columns := all
		parsed, hasColumn := parseCondition(filter)
		pattern, negated := parsed.value, parsed.operator == "!="
		if hasColumn {
			c, err := findColumn(withAge(all, time.Now()), "filter", parsed.column)
			if err == nil && parsed.compares() {
				items, err = compareItems(c, items, parsed)
			}
			if err != nil {
				return nil, err
			} else if parsed.compares() {
				continue
			}
			columns = []column[T]{c}
		} else {
			pattern = "*" + filter + "*"
		}
		wildcards := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(strings.TrimSpace(pattern)))
		expression, err := regexp.Compile("(?i)^" + wildcards + "$")
		if err != nil {
			return nil, usagef("--filter %q is not UTF-8 text", filter)
		}
		items = slices.DeleteFunc(items, func(x T) bool {
			return negated == slices.ContainsFunc(columns, func(c column[T]) bool {
				return slices.ContainsFunc(spellings(c.key, c.of(x), names), expression.MatchString)
			})
		})
	}
	return items, nil
}

// spellings returns the texts by which a filter may know a value: as any format prints it, and as
// each element of a list. An address matches without its network.
func spellings(key string, value any, names *nameCache) []string {
	texts := []string{cell(value), csvCell(value)}
	if status, ok := value.(serverStatus); ok {
		texts = append(texts, status.plain())
	}
	switch v := value.(type) {
	case bool:
		texts = append(texts, map[bool]string{true: "true", false: "false"}[v])
	case []string:
		for _, element := range v {
			texts = append(texts, element)
			value := element[strings.LastIndex(element, "=")+1:]
			if _, err := netip.ParseAddr(value); err == nil || key != "tags" { // The tag backup=test is not the tag test.
				texts = append(texts, value)
			}
		}
	case map[string]string:
		for k, element := range v {
			texts = append(texts, k+"="+element)
		}
	}
	for _, text := range texts {
		if isUUID(text) {
			texts = append(texts, shortID(text), names.inCell(key, text))
		}
	}
	return texts
}

func sortItems[T any](all []column[T], items []T, keys []string, names *nameCache) error {
	for _, key := range slices.Backward(keys) {
		name, reversed := strings.CutPrefix(strings.TrimSpace(key), "-")
		c, err := findColumn(all, "sort", name)
		if err != nil {
			return err
		}
		slices.SortStableFunc(items, func(a, b T) int {
			if reversed {
				a, b = b, a
			}
			x, y := c.of(a), c.of(b)
			if t, ok := x.(time.Time); ok {
				if u, ok := y.(time.Time); ok {
					return t.Compare(u)
				}
			}
			if m, ok := number(x); ok {
				if n, ok := number(y); ok {
					return cmp.Compare(m, n)
				}
			}
			return compareNaturally(names.inCell(c.key, cell(x)), names.inCell(c.key, cell(y)))
		})
	}
	return nil
}

// compareNaturally ignores case and compares runs of digits as numbers, so web-2 comes before web-10.
func compareNaturally(a, b string) int {
	const digits = "0123456789"
	for a, b = strings.ToLower(a), strings.ToLower(b); a != "" && b != ""; {
		restA, restB := strings.TrimLeft(a, digits), strings.TrimLeft(b, digits)
		order := cmp.Compare(a[0], b[0])
		if restA == a || restB == b {
			restA, restB = a[1:], b[1:]
		} else {
			m, n := strings.TrimLeft(a[:len(a)-len(restA)], "0"), strings.TrimLeft(b[:len(b)-len(restB)], "0")
			order = cmp.Or(cmp.Compare(len(m), len(n)), cmp.Compare(m, n))
		}
		if order != 0 {
			return order
		}
		a, b = restA, restB
	}
	return cmp.Compare(a, b)
}
