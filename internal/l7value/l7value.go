// Package l7value reads the value of a load balancer's L7 rule.
//
// Octavia writes a value into HAProxy's configuration, whose parser removes quotation marks and compiles
// regular expressions with PCRE2. The API uses this package to refuse a value that could not work as it
// does there, and the node uses it to get the text that requests are compared with.
package l7value

import (
	"errors"
	"fmt"
	"strings"
)

// impossible are the characters that HAProxy never finds in the part of a request that a type compares.
var impossible = map[string]string{"HOST_NAME": " /", "PATH": " ?#", "FILE_TYPE": " ?#", "COOKIE": ";"}

// Text returns what a rule with the given type and comparison compares with: its value, without the
// quotation marks that enclose it. Double ones can be part of a cookie, where Octavia refuses them.
func Text(kind, compare, value string) string {
	last := len(value) - 1
	if last > 1 && value[0] == value[last] && (value[0] == '\'' || value[0] == '"' && (kind != "COOKIE" || compare == "REGEX")) {
		return value[1:last]
	}
	return value
}

// Check refuses a value that Octavia would read in another way, that no request can match, or that
// HAProxy would refuse. The error's text is meant for the user.
func Check(kind, compare, value string) error {
	text := Text(kind, compare, value)
	inDoubleQuotes := text != value && value[0] == '"'
	switch i := strings.IndexAny(text, impossible[kind]); {
	case strings.Count(text, `"`) > 1 || strings.Count(text, "'") > 1 && !inDoubleQuotes:
		return errors.New(`quotation marks can only enclose a whole value that is not a cookie's; to match them, use REGEX with \x22 or \x27`)
	case compare == "REGEX":
		return checkRegex(text)
	case i >= 0:
		return fmt.Errorf("a rule of type %s never matches %q", kind, text[i:i+1])
	case kind == "PATH" && (compare == "EQUAL_TO" || compare == "STARTS_WITH") && !strings.HasPrefix(text, "/"):
		return errors.New("every path begins with a slash")
	}
	return nil
}
