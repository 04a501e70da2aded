package node

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// Somebody makes something through a node that does not lead, and looks for it there at once, without asking whether others know more. The leader has it
// committed before this node has it applied; the answer must wait for that.
func TestPropose_AFollowerReadsItsOwnWrites(t *testing.T) {
	_, n1, n2, n3 := trio(t)
	nodes, err := n1.nodes()
	if err != nil {
		t.Fatal(err)
	}
	follower := n2
	if nodes["n2"].Part == "leader" {
		follower = n3
	}
	a := newAdministrator(t, n1, follower)
	for i := range 20 {
		flavor := fmt.Appendf(nil, `{"flavor":{"name":"f%d","vcpus":1,"ram":64,"disk":1,"id":"f%d"}}`, i, i)
		if status := a.call(follower, "POST", "/compute/v2.1/flavors", "application/json", flavor, nil); status != http.StatusOK {
			t.Fatalf("make flavor %d: %d", i, status)
		}
		if status := a.stale(follower, fmt.Sprintf("/compute/v2.1/flavors/f%d", i)); status != http.StatusOK {
			t.Errorf("flavor %d was made here, and is read with status %d", i, status)
		}
	}
}

// neutronError is the body of a refusal of the network API.
type neutronError struct{ NeutronError struct{ Type string } }

// The leader's answer carries no reason, so a follower must take it from its own state.
func TestPropose_EveryNodeKnowsTheReasonOfARefusal(t *testing.T) {
	_, n1, n2, n3 := trio(t)
	a := newAdministrator(t, n1, n2)
	var made struct {
		AddressScope struct{ ID string } `json:"address_scope"`
	}
	scope := []byte(`{"address_scope":{"name":"site","ip_version":6}}`)
	if status := a.call(n1, "POST", "/network/v2.0/address-scopes", "application/json", scope, &made); status != http.StatusCreated {
		t.Fatalf("create an address scope: %d", status)
	}
	pool := fmt.Appendf(nil, `{"subnetpool":{"name":"p","prefixes":["10.0.0.0/16"],"address_scope_id":%q}}`, made.AddressScope.ID)
	for i, n := range []*running{n1, n2, n3} {
		var got neutronError
		status := a.call(n, "POST", "/network/v2.0/subnetpools", "application/json", pool, &got)
		if status != http.StatusBadRequest || got.NeutronError.Type != "IllegalSubnetPoolIpVersionAssociationToAddressScope" {
			t.Errorf("node %d answers %d with the type %q", i+1, status, got.NeutronError.Type)
		}
	}
}

// stale reads what a node knows by itself, and gives the status.
func (a *administrator) stale(at *running, path string) int {
	a.t.Helper()
	req, err := http.NewRequest("GET", "https://"+at.cfg.at(APIPort)+path, nil)
	if err != nil {
		a.t.Fatal(err)
	}
	req.Header.Set("X-Auth-Token", a.token)
	req.Header.Set(rest.ConsistencyHeader, "stale")
	res, err := a.http.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	res.Body.Close()
	return res.StatusCode
}
