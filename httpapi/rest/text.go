package rest

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kilonova/kilonova/cluster"
)

// CheckText refuses (Invalid) a text that is shorter or longer, in characters, than it may be, or that holds control
// characters. NUL above all: it separates the parts of keys in the state. Markup and paths are just text.
func CheckText(field, s string, shortest, longest int) error {
	n := utf8.RuneCountInString(s)
	switch {
	case !utf8.ValidString(s):
		return InvalidField(field, "It is not UTF-8")
	case n < shortest:
		return InvalidField(field, "Value: %s. '%s' is too short", s, s)
	case n > longest:
		return InvalidField(field, "It has %d characters and the limit is %d: it is too long", n, longest)
	}
	for _, c := range s {
		if unicode.IsControl(c) && c != '\n' && c != '\t' && c != '\r' {
			return InvalidField(field, "It contains the control character %U", c)
		}
	}
	return nil
}

// InvalidField refuses the value of a field, as Nova and Keystone do.
func InvalidField(field, format string, args ...any) *cluster.Error {
	err := cluster.Errorf(cluster.Invalid, format, args...).WithLabel("Invalid input for field/attribute " + field + ". ")
	return err.Plainly("Check the %s: %s", strings.ReplaceAll(field, "_", " "), err.Advice.Plain)
}
