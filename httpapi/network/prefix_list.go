package network

import (
	"cmp"
	"net/http"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// prefixes decodes a list of prefixes into their canonical form, each once. A single address stands
// for a prefix of full length, and host bits are cleared.
func (a attributes) prefixes(key string, into *[]string) error {
	var texts []string
	if err := read(a, key, &texts); err != nil || !a.has(key) {
		return err
	}
	*into = nil
	seen := map[netip.Prefix]bool{}
	for _, text := range texts {
		p, err := usertext.Prefix(text)
		if p = p.Masked(); err != nil || p.Addr().Is4In6() {
			return cluster.InvalidInput(key, "'%s' is not a valid IP subnet.", clip(text))
		}
		if !seen[p] {
			seen[p] = true
			*into = append(*into, p.String())
		}
	}
	return nil
}

// prefixAction reads the request of an action whose body is one list of prefixes.
func prefixAction(r *http.Request, key string) (c *rest.Caller, prefixes []string, err error) {
	if c, err = mayAct(r); err != nil {
		return nil, nil, err
	}
	a, err := rest.Decode[attributes](r)
	if err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(a.required(key), a.prefixes(key, &prefixes)); err != nil {
		return nil, nil, err
	}
	if len(a) > 1 {
		return nil, nil, cluster.Errorf(cluster.Invalid, "Unrecognized attribute(s): the request may only have '%s'", key)
	}
	return c, prefixes, nil
}

// mustParsePrefixes parses prefixes in canonical form.
func mustParsePrefixes(texts []string) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}
