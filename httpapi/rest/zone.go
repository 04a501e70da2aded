package rest

import (
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
)

// CheckZoneName applies Nova's rule to the name that a zone is given. In the request for a server, a
// colon separates the zone from a host. An empty name stands for no zone, and passes.
func CheckZoneName(name string) error {
	if strings.TrimSpace(name) != name || strings.ContainsFunc(name, func(r rune) bool { return r == ':' || !unicode.IsGraphic(r) }) {
		return cluster.Errorf(cluster.Invalid,
			"The name of an availability zone must be printable characters except ':', and cannot start or end with whitespace: %.80q.", name)
	}
	return nil
}
