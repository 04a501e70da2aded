package network

import (
	"cmp"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// numericKeys are the attributes that sort as numbers.
var numericKeys = []string{"mtu", "revision_number", "port_range_min", "port_range_max"}

// listBodies has the body of each list that can be empty. It gives the sort keys when there is no item.
var listBodies = map[string]any{
	"networks": networkBody{}, "subnets": subnetBody{}, "ports": portBody{}, "routers": routerBody{},
	"floatingips": floatingIPBody{}, "port_forwardings": forwardingBody{}, "security_groups": groupBody{},
	"security_group_rules": ruleBody{}, "address_groups": addressGroupBody{}, "address_scopes": addressScopeBody{},
	"subnetpools": subnetPoolBody{}, "rbac_policies": policyBody{}, "policies": qosPolicyBody{}, "trunks": trunkBody{}, "logs": logBody{},
}

// hasAttribute reports whether the items of a list may have an attribute.
func hasAttribute(list, key string) bool {
	body, known := listBodies[list]
	if list == "subnets" && key == "shared" { // It comes from the network, and is not in the body.
		return true
	}
	return !known || slices.ContainsFunc(reflect.VisibleFields(reflect.TypeOf(body)), func(f reflect.StructField) bool {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		return name == key
	})
}

// has reports whether the item has an attribute to sort by.
func (i *item) has(key string) bool {
	_, known := i.lookup(key)
	return known
}

func checkSortKeys(keys []rest.Sort, known func(key string) bool) error {
	for _, s := range keys {
		if !known(s.Key) {
			return cluster.InvalidInput("sort_key", "'%s' is not an attribute to sort by.", clip(s.Key))
		}
	}
	return nil
}

func compareItems(key string, a, b *item) int {
	first, _ := a.lookup(key)
	second, _ := b.lookup(key)
	x, y := strings.Join(first, ","), strings.Join(second, ",")
	if len(x) != len(y) && slices.Contains(numericKeys, key) {
		return cmp.Compare(len(x), len(y))
	}
	return cmp.Compare(x, y)
}

func withoutEmpty(values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return v == "" })
}

// pageQuery reads the parameters that select and order a page. A limit of 0 is no limit.
func pageQuery(q url.Values) (query listing.Query, keys []rest.Sort, err error) {
	dirs := withoutEmpty(q["sort_dir"])
	for _, dir := range dirs {
		if dir != "asc" && dir != "desc" {
			return query, nil, cluster.InvalidInput("sort_dir", "'%s' is neither asc nor desc.", clip(dir))
		}
	}
	for i, key := range withoutEmpty(q["sort_key"]) {
		keys = append(keys, rest.Sort{Key: key, Descending: i < len(dirs) && dirs[i] == "desc"})
	}
	limit, err := strconv.ParseUint(cmp.Or(q.Get("limit"), "0"), 10, 31)
	if err != nil {
		return query, nil, cluster.Errorf(cluster.Invalid, "Bad limit: limit must be an integer 0 or greater and not '%s'", q.Get("limit"))
	}
	reverse, _ := truth(q.Get("page_reverse"))
	return listing.Query{Limit: cmp.Or(int(limit), listing.NoLimit), Marker: q.Get("marker"), Reverse: reverse}, keys, nil
}

// pageLinks returns the links of a page. As in Neutron, only a short page ends a list, and only in
// the direction of reading.
func pageLinks(r *http.Request, page listing.Page[*item], reverse bool) (links []rest.Link) {
	if page.Full || reverse {
		links = append(links, rest.PageLink(r, "next", page.Last))
	}
	if page.Full || !reverse {
		links = append(links, rest.PageLink(r, "previous", page.First))
	}
	return links
}
