package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// idsInText matches UUIDs, and the IDs of the identity service, which have no dashes.
var idsInText = lazyregexp.New(`\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32})\b`)

// literalKeys are the columns in which an ID does not refer to another object, or is a user's own text.
var literalKeys = []string{"id", "name", "description", "properties", "checksum", "fsid", "request_id"}

// shortID returns the beginning of a UUID, and any other ID as it is.
func shortID(id string) string {
	if isUUID(id) {
		return id[:clusterapi.ShortIDLength]
	}
	return id
}

// nameLookup returns what it knows of the objects with these IDs. Names only help people to read, so
// it has no error: an ID without a name is printed as it is.
type nameLookup func(ids []string) map[string]clusterapi.Found

// nameLookup asks the node for its last known state, which needs no quorum.
func (l *clusterClient) nameLookup(ctx context.Context) nameLookup {
	return func(ids []string) map[string]clusterapi.Found {
		known, _ := l.findNames(ctx, ids)
		return known
	}
}

// findNames also returns the names that it had found before an error.
func (l *clusterClient) findNames(ctx context.Context, ids []string) (map[string]clusterapi.Found, error) {
	const perRequest = 100
	known := map[string]clusterapi.Found{}
	if l.cloud != nil { // Only administrators can look up projects.
		own := l.cloud.Project()
		known[own.ID] = clusterapi.Found{Type: "project", ID: own.ID, Name: own.Name}
	}
	for some := range slices.Chunk(ids, perRequest) {
		all, err := call(ctx, lastKnownReader{l}, clusterapi.ListNames.With("ids", strings.Join(some, ",")))
		if err != nil {
			return known, err
		}
		for _, found := range all {
			known[found.ID] = found
		}
	}
	return known, nil
}

// nameCache holds the names for one piece of output.
type nameCache struct {
	lookUp nameLookup // may be nil
	known  map[string]clusterapi.Found
}

func (n *nameCache) load(ids []string) {
	if n.lookUp != nil && len(ids) > 0 {
		n.known = n.lookUp(slices.Compact(slices.Sorted(slices.Values(ids))))
	}
}

// referencedIDs returns the IDs of other objects in the items' columns.
func referencedIDs[T any](columns []column[T], items []T) []string {
	ids := map[string]bool{}
	for _, c := range columns {
		if slices.Contains(literalKeys, c.key) {
			continue
		}
		for _, item := range items {
			for _, id := range idsInText.FindAllString(cell(c.of(item)), -1) {
				ids[id] = true
			}
		}
	}
	return slices.Collect(maps.Keys(ids))
}

// replace rewrites the known IDs in the text of a column.
func (n *nameCache) replace(key, text string, rewrite func(id string, o clusterapi.Found) string) string {
	if len(n.known) == 0 || slices.Contains(literalKeys, key) {
		return text
	}
	return idsInText.ReplaceAllStringFunc(text, func(id string) string {
		if o, ok := n.known[id]; ok {
			return oneLine(rewrite(id, o))
		}
		return id
	})
}

// inCell replaces IDs with names, or with short IDs for objects without a name.
func (n *nameCache) inCell(key, text string) string {
	return n.replace(key, text, func(id string, o clusterapi.Found) string { return cmp.Or(o.Name, shortID(id)) })
}

// inDetail is inCell for a single object, which has space for both.
func (n *nameCache) inDetail(key, text string) string {
	return n.replace(key, text, func(id string, o clusterapi.Found) string {
		if o.Name == "" {
			return id
		}
		return o.Name + " (" + shortID(id) + ")"
	})
}

// withNames puts the name and the project before each ID in a report. The ID stays whole unless
// people read it, so that scripts still find it.
func (p printer) withNames(report string) string {
	names := &nameCache{lookUp: p.names}
	names.load(idsInText.FindAllString(report, -1))
	return names.replace("", report, func(id string, o clusterapi.Found) string {
		label := o.Name
		if o.Project.Name != "" && o.Type != "project" {
			label = cmp.Or(label, "an unnamed "+o.Type) + " of project " + o.Project.Name
		}
		if label == "" {
			return id
		}
		if p.forPeople() {
			id = shortID(id)
		}
		return label + " (" + id + ")"
	})
}

// namedError is an error whose text has names besides the IDs.
type namedError struct {
	error
	text string
}

func (e namedError) Error() string { return e.text }
func (e namedError) Unwrap() error { return e.error }

// nameError adds names to an error at a terminal, and anywhere to one that only lists IDs to choose from.
func (p printer) nameError(err error) error {
	if err == nil || errors.As(err, new(namedError)) || !p.forPeople() && !errors.As(err, new(ambiguousError)) {
		return err
	}
	if text := p.withNames(err.Error()); text != err.Error() {
		return namedError{err, text}
	}
	return err
}
