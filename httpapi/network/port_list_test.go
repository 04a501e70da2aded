package network_test

import (
	"fmt"
	"slices"
	"testing"
)

// A member sees the project's ports, and the ports of others on the project's networks.
func TestPorts_PagesHaveEveryVisiblePortOnce(t *testing.T) {
	a := newAPI(t)
	shared, own := a.network("admin", `"shared":true`), a.network("demo", `"name":"own"`)
	visible := map[string][]string{}
	for i := range 12 {
		token, network := []string{"demo", "admin"}[i%2], []string{shared, own}[i/2%2]
		id := a.port(token, network, fmt.Sprintf(`"name":"p%d"`, i%3))["id"].(string)
		for _, filter := range []string{"", fmt.Sprintf("&name=p%d", i%3)} {
			visible["admin"+filter] = append(visible["admin"+filter], id)
			if token == "demo" || network == own {
				visible["demo"+filter] = append(visible["demo"+filter], id)
			}
		}
	}
	for _, token := range []string{"demo", "admin"} {
		for _, filter := range []string{"", "&name=p1"} {
			var got []string
			for marker, more := "", true; more; marker = "&marker=" + got[len(got)-1] {
				body := a.want(200, "GET", "/v2.0/ports?limit=2"+filter+marker, token, "")
				for _, p := range body["ports"].([]any) {
					got = append(got, str(t, p, "id"))
				}
				more = nextLink(body, "ports") != ""
			}
			if want := slices.Sorted(slices.Values(visible[token+filter])); !slices.Equal(got, want) {
				t.Errorf("%s with %q: got %v, want %v", token, filter, got, want)
			}
		}
	}
	id := visible["demo"][0]
	if got := a.want(200, "GET", "/v2.0/ports?id="+id+"&id=missing", "demo", "")["ports"].([]any); len(got) != 1 || str(t, got[0], "id") != id {
		t.Errorf("by ID: %v", got)
	}
}
