package network_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// nextLink returns the address of the next page of a list, or "".
func nextLink(body map[string]any, name string) string {
	links, _ := body[name+"_links"].([]any)
	for _, link := range links {
		if link := link.(map[string]any); link["rel"] == "next" {
			return link["href"].(string)
		}
	}
	return ""
}

// checkPages compares a list in pages of two with the whole list, and returns the IDs.
func (a *api) checkPages(token, query, name, idField string) (ids []string) {
	a.t.Helper()
	whole, paged := a.want(200, "GET", "/v2.0/"+query, token, "")[name].([]any), []any{}
	for marker := ""; len(paged) <= len(whole); marker = "&marker=" + str(a.t, paged[len(paged)-1], idField) {
		body := a.want(200, "GET", "/v2.0/"+query+"&limit=2"+marker, token, "")
		if paged = append(paged, body[name].([]any)...); nextLink(body, name) == "" {
			break
		}
	}
	if !reflect.DeepEqual(paged, whole) {
		a.t.Errorf("%s as %s: the pages have %v, the whole list has %v", query, token, paged, whole)
	}
	for _, x := range whole {
		ids = append(ids, str(a.t, x, idField))
	}
	return ids
}

// The default group of one project is stored, and those of the others are not. One group is shared.
func TestSecurityGroups_PagesMatchTheWholeList(t *testing.T) {
	a := newAPI(t)
	made, defaults := map[string][]string{}, map[string][]string{}
	for _, name := range []string{"admin", "demo", "other"} {
		defaults[name] = []string{string(cluster.DefaultSecurityGroupID(a.Projs[name]))}
		for i := range 3 {
			made[name] = append(made[name], a.group(name, fmt.Sprintf(`"name":"g%d"`, i)))
		}
	}
	a.want(201, "POST", "/v2.0/security-group-rules", "demo", ruleBody(defaults["demo"][0], `"direction":"ingress","protocol":"tcp"`))
	a.share("other", grant("security_group", made["other"][0], "shared", a.Projs["demo"]))
	shared, demo := made["other"][:1], "project_id="+string(a.Projs["demo"])
	for _, c := range []struct {
		token, groupFilter, ruleFilter string
		want                           []string
	}{
		{"admin", "", "", slices.Concat(made["admin"], made["demo"], made["other"], defaults["admin"])},
		{"admin", demo, demo, slices.Concat(made["demo"], defaults["demo"])},
		{"admin", "id=" + defaults["other"][0], "security_group_id=" + defaults["other"][0], defaults["other"]},
		{"admin", "id=" + defaults["demo"][0], "security_group_id=" + defaults["demo"][0], defaults["demo"]},
		{"demo", "", "", slices.Concat(made["demo"], defaults["demo"], shared)},
		{"demo", "name=g0&shared=true", "security_group_id=" + shared[0], shared},
		{"demo", "id=" + defaults["other"][0], "security_group_id=" + defaults["other"][0], nil},
		{"other", demo, demo, nil},
	} {
		var rules []string
		for _, id := range c.want {
			group := a.want(200, "GET", "/v2.0/security-groups/"+id, c.token, "")["security_group"].(map[string]any)
			for _, rule := range group["security_group_rules"].([]any) {
				rules = append(rules, str(t, rule, "id"))
				a.want(200, "GET", "/v2.0/security-group-rules/"+str(t, rule, "id"), c.token, "")
			}
		}
		got := a.checkPages(c.token, "security-groups?"+c.groupFilter, "security_groups", "id")
		if want := slices.Sorted(slices.Values(c.want)); !slices.Equal(got, want) {
			t.Errorf("groups of %s with %q: got %v, want %v", c.token, c.groupFilter, got, want)
		}
		got = a.checkPages(c.token, "security-group-rules?"+c.ruleFilter, "security_group_rules", "id")
		if slices.Sort(rules); !slices.Equal(got, rules) {
			t.Errorf("rules of %s with %q: got %v, want %v", c.token, c.ruleFilter, got, rules)
		}
	}
	a.checkPages("admin", "security-groups?sort_key=name&sort_dir=desc", "security_groups", "id")
	a.checkPages("admin", "security-group-rules?ethertype=IPv6", "security_group_rules", "id")
	_, rules := cluster.DefaultSecurityGroup(a.Projs["other"])
	a.want(404, "GET", "/v2.0/security-group-rules/"+string(rules[0].ID), "demo", "")
	a.want(404, "GET", "/v2.0/security-groups/"+defaults["other"][0], "demo", "")
	a.want(404, "GET", "/v2.0/security-groups/"+string(rules[0].ID), "admin", "")
	a.want(400, "GET", "/v2.0/security-groups?marker="+defaults["other"][0], "admin", "")
}

func TestNetworks_PagesAndAvailabilitiesMatchTheWholeList(t *testing.T) {
	a := newAPI(t)
	var last string
	for i := range 6 {
		if last = a.network("demo", fmt.Sprintf(`"name":"n%d"`, i%2)); i > 0 {
			a.subnet("demo", last, `"cidr":"10.0.0.0/24"`)
		}
	}
	if got := a.checkPages("demo", "networks?name=n1", "networks", "id"); len(got) != 3 {
		t.Errorf("networks by name: %v", got)
	}
	for filter, want := range map[string]int{"": 6, "ip_version=4": 5, "ip_version=6": 0, "network_name=n0": 3, "network_id=" + last: 1} {
		if got := a.checkPages("admin", "network-ip-availabilities?"+filter, "network_ip_availabilities", "network_id"); len(got) != want {
			t.Errorf("availabilities with %q: got %v, want %d", filter, got, want)
		}
	}
}
