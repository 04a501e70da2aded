package usertext

import (
	"iter"
	"slices"
	"strings"
)

// IgnoresCase reports whether a kind of object, such as "user", is one of Keystone's, whose names ignore case.
func IgnoresCase(kind string) bool {
	return slices.Contains([]string{"user", "project", "group", "role", "domain"}, kind)
}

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
