package cli

import (
	"strings"
	"testing"
	"time"
)

// Filters compare times, ages, sizes and numbers. What they cannot compare is refused, and not left out.
func TestFilter_Compares(t *testing.T) {
	type row struct {
		name    string
		created time.Time
		gib     int
	}
	day := time.Date(2020, 1, 9, 12, 0, 0, 0, time.Local)
	rows := []row{{"old", day, 1}, {"new", time.Now().Add(-time.Hour), 8}, {"unknown", time.Time{}, 20}}
	columns := []column[row]{
		{"Name", "name", func(r row) any { return r.name }},
		{"Created", "created", func(r row) any { return r.created }},
		{"GiB", "size_gib", func(r row) any { return r.gib }},
		{"Size", "size", func(r row) any { return bytesSize(r.gib << 30) }},
	}
	for filter, want := range map[string]string{
		"created<2020-01-10": "old", "created<2020-01-09": "", "created<=2020-01-09": "old", "created>2020-01-09": "new",
		"created > 2d ago": "new", "age>7d": "old", "age<90m": "new", "size>1.5G": "new unknown", "size_gib>=8": "new unknown",
		"size_gib<2048M": "old", "name!=old": "new unknown", "name=a<b": "",
		"created<7d": "takes a time", "age>7": "takes a duration", "name>3": "holds text", "size<": "is not a number",
		"size<lots": "is not a number", "colour>3": "has no column", "size>2020-01-09": "takes a size",
	} {
		kept, err := filterItems(columns, rows, []string{filter}, &nameCache{})
		got := strings.Join(namesOf(kept, func(r row) string { return r.name }), " ")
		if err == nil && got != want || err != nil && (want == "" || exitCode(err) != exitUsage || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %q and %v, want %q", filter, got, err, want)
		}
	}
}
