package cli

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

// A condition is a --filter that names a column.
type condition struct{ column, operator, value string }

// parseCondition splits a filter at its first operator. It returns false for a bare text.
func parseCondition(filter string) (condition, bool) {
	i := strings.IndexAny(filter, "=<>")
	if i < 0 {
		return condition{}, false
	}
	end := i + 1
	if filter[i] == '=' && strings.HasSuffix(filter[:i], "!") {
		i--
	} else if filter[i] != '=' && strings.HasPrefix(filter[end:], "=") {
		end++
	}
	return condition{filter[:i], filter[i:end], strings.TrimSpace(filter[end:])}, true
}

func (c condition) compares() bool { return c.operator[0] == '<' || c.operator[0] == '>' }

// withAge adds the column age if there is one for the time of creation.
func withAge[T any](columns []column[T], now time.Time) []column[T] {
	i := slices.IndexFunc(columns, func(c column[T]) bool { return c.key == "created" || c.key == "created_at" })
	if i < 0 || slices.ContainsFunc(columns, func(c column[T]) bool { return c.key == "age" }) {
		return columns
	}
	return append(slices.Clip(columns), column[T]{"Age", "age", func(x T) any {
		if t, ok := timeOf(columns[i].of(x)); ok {
			return now.Sub(t).Truncate(time.Second)
		}
		return nil
	}})
}

func timeOf(value any) (t time.Time, ok bool) {
	switch v := value.(type) {
	case time.Time:
		t = v
	case *time.Time:
		t = timeOrZero(v)
	case string:
		t, _ = time.Parse(time.RFC3339, v) // Any other text is no time.
	}
	return t, !t.IsZero()
}

// bound is the right side of a comparison, in each form that it can be read as.
type bound struct {
	moment   *time.Time
	wholeDay bool
	duration *time.Duration
	number   *float64
	bytes    *float64
}

func readBound(text string) (b bound) {
	if n, err := usertext.Float(text); err == nil {
		return bound{number: &n}
	}
	if d, err := usertext.Duration(text); err == nil {
		b.duration = &d
	} else if t, wholeDay, err := usertext.Moment(text, time.Now()); err == nil {
		b.moment, b.wholeDay = &t, wholeDay
	}
	if n, err := usertext.Bytes(text); err == nil {
		b.bytes = &n
	}
	return b
}

// compare orders a column's value against the bound. If they cannot be compared, it says what the
// column takes.
func (b bound) compare(key string, value any) (order int, takes string) {
	if t, ok := timeOf(value); ok {
		switch {
		case b.moment == nil:
			return 0, "a time such as 2026-12-24, '2026-12-24 18:00' or '7d ago'"
		case b.wholeDay && !t.Before(*b.moment) && t.Before(b.moment.AddDate(0, 0, 1)):
			return 0, ""
		}
		return t.Compare(*b.moment), ""
	}
	if p, ok := value.(period); ok {
		value = time.Duration(p) * time.Second
	}
	if d, ok := value.(time.Duration); ok {
		if b.duration == nil {
			return 0, "a duration such as 12h or 7d"
		}
		return cmp.Compare(d, *b.duration), ""
	}
	n, numeric := number(value)
	switch unit := bytesPerValue(key, value); {
	case !numeric:
		return 0, "only = and !=, because it holds text"
	case b.number != nil:
		return cmp.Compare(n, *b.number), ""
	case unit == 0:
		return 0, "a number"
	case b.bytes != nil:
		return cmp.Compare(n*unit, *b.bytes), ""
	}
	return 0, "a size such as 512M or 8G"
}

// bytesPerValue returns the unit of a column of sizes, or 0 for any other column.
func bytesPerValue(key string, value any) float64 {
	if _, ok := value.(bytesSize); ok {
		return 1
	}
	return map[string]float64{"bytes": 1, "mib": 1 << 20, "gib": 1 << 30}[key[strings.LastIndex(key, "_")+1:]]
}

// compareItems keeps the items that pass a comparison. An item without a value passes none.
func compareItems[T any](c column[T], items []T, filter condition) ([]T, error) {
	b, typed := readBound(filter.value), filter.column+filter.operator+filter.value
	if b == (bound{}) {
		return nil, usagef("--filter %q: %q is not a number, a size, a duration or a time", typed, filter.value)
	}
	var kept []T
	for _, item := range items {
		value := c.of(item)
		if t, isTime := value.(*time.Time); isTime {
			value = timeOrZero(t)
		}
		if cell(value) == "" {
			continue
		}
		order, takes := b.compare(c.key, value)
		if takes != "" {
			return nil, usagef("--filter %q: the column %s takes %s", typed, c.key, takes)
		}
		if strings.Contains(filter.operator, [...]string{"<", "=", ">"}[order+1]) {
			kept = append(kept, item)
		}
	}
	return kept, nil
}
