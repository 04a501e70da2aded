package usertext

import (
	"iter"
	"strings"
)

// Named returns the items that a name stands for, as in Keystone: those that have exactly this name,
// or else those whose names differ from it only in case. An empty name stands for none.
func Named[T any](all iter.Seq[T], name string, nameOf func(T) string) []T {
	if name == "" {
		return nil
	}
	var exact, alike []T
	for x := range all {
		if own := nameOf(x); own == name {
			exact = append(exact, x)
		} else if strings.EqualFold(own, name) {
			alike = append(alike, x)
		}
	}
	if exact != nil {
		return exact
	}
	return alike
}
