package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// named is what a thing of the cloud is called.
type named struct{ id, name string }

// unknownError says that nothing has a name or an ID.
type unknownError struct{ kind, arg string }

func (e unknownError) Error() string {
	return fmt.Sprintf("there is no %s %q: `kilonova %s list` shows the available ones", e.kind, e.arg, cmp.Or(listedBy[e.kind], e.kind))
}

// listedBy has the commands of the kinds that are not named like theirs.
var listedBy = map[string]string{"deleted server": "recycle-bin", "mail destination": "mail"}

// ambiguousError asks the user to choose an object by its ID.
type ambiguousError struct {
	problem string
	ids     []string
}

// maxChoices is how many objects an ambiguousError lists.
const maxChoices = 10

func (e ambiguousError) Error() string {
	text := strings.Join(slices.Sorted(slices.Values(e.ids))[:min(len(e.ids), maxChoices)], ", ")
	if more := len(e.ids) - maxChoices; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return e.problem + ": use one of these IDs: " + text
}

// resolve finds the one thing that an argument means: by its ID, else by its name, else by a short
// ID. kind is for messages.
func resolve[T any](kind, arg string, all []T, of func(T) named) (none T, _ error) {
	var byName, byShortID []T
	if usertext.IgnoresCase(kind) {
		byName = usertext.Named(slices.Values(all), arg, func(x T) string { return of(x).name })
	}
	for _, x := range all {
		switch n := of(x); {
		case n.id == arg:
			return x, nil
		case n.name == arg && !usertext.IgnoresCase(kind):
			byName = append(byName, x)
		case clusterapi.HasShortID(n.id, arg):
			byShortID = append(byShortID, x)
		}
	}
	found, how := byName, "are named"
	if len(found) == 0 {
		found, how = byShortID, "have an ID that begins with"
	}
	switch len(found) {
	case 0:
		return none, unknownError{kind, arg}
	case 1:
		return found[0], nil
	}
	return none, ambiguousError{fmt.Sprintf("%d %ss %s %q", len(found), kind, how, arg), namesOf(found, func(x T) string { return of(x).id })}
}

// pairs reads arguments of the form KEY=VALUE.
func pairs(flag string, args []string) (map[string]string, error) {
	if len(args) == 0 {
		return nil, nil
	}
	out := make(map[string]string, len(args))
	for _, arg := range args {
		k, v, ok := strings.Cut(arg, "=")
		if !ok || k == "" {
			return nil, usagef("--%s %q is not KEY=VALUE", flag, arg)
		}
		if old, twice := out[k]; twice && old != v {
			return nil, usagef("--%s sets %s twice: %q and %q", flag, k, old, v)
		}
		out[k] = v
	}
	return out, nil
}

var uuids = lazyregexp.New(`^[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}$`)

// isUUID tells whether an argument may be the ID of something: asking for it by ID is then worth a request.
func isUUID(arg string) bool { return uuids.MatchString(arg) }
