package clusterapi

import (
	"iter"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// ShortIDLength is how many characters of an ID are enough to stand for it.
const ShortIDLength = 8

// IsShortID reports whether a text may be the beginning of an ID. Fewer characters than
// ShortIDLength never are, because names such as "db" must not match by chance.
func IsShortID(text string) bool {
	return len(text) >= ShortIDLength && strings.Trim(strings.ToLower(text), "0123456789abcdef-") == ""
}

// HasShortID reports whether text is a short form of id. Callers ask for every record, so it does not
// read a text that is too long to match.
func HasShortID(id, text string) bool {
	return len(text) <= len(id) && IsShortID(text) && strings.HasPrefix(id, strings.ToLower(text))
}

// withShortID returns the records for which text is a short ID. id returns "" for a record that the
// caller must not find.
func withShortID[T any](text string, all iter.Seq[*T], id func(*T) string) (found []*T) {
	if !IsShortID(text) {
		return nil
	}
	for x := range all {
		if HasShortID(id(x), text) {
			found = append(found, x)
		}
	}
	return found
}

// visibleID returns id if the caller sees the project, and otherwise "".
func (c *call) visibleID(id string, project cluster.ProjectID) string {
	if c.sees(project) {
		return id
	}
	return ""
}
