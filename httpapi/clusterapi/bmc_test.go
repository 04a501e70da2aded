package clusterapi_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// namedBMCs are BMCs whose status is their host name.
type namedBMCs struct{}

func (namedBMCs) Read(_ context.Context, _ *cluster.View, b *cluster.BMC) (r cluster.BMCReading, uuid string) {
	if _, r.Status, _ = strings.Cut(b.Address, "://"); r.Status != cluster.BMCOn && r.Status != cluster.BMCOff {
		r.Problem = "It is " + r.Status + "."
	}
	return r, "00112233-4455-6677-8899-aabbccddeeff"
}

func (namedBMCs) PowerOn(context.Context, *cluster.View, *cluster.BMC) cluster.BMCReading {
	return cluster.BMCReading{Status: cluster.BMCOn}
}

func newBMC(address, more string) string {
	return `{"bmc":{"address":"` + address + `","user":"u","password":"hunter2"` + more + `}}`
}

func (e *exchanges) exchangeBMCs() {
	e.do("PUT /nodes/node-1/bmc", newBMC("ipmi://on", ""))
	for _, request := range []string{"GET /nodes/node-1/bmc", "POST /nodes/node-1/bmc/check", "POST /nodes/node-1/power-on", "DELETE /nodes/node-1/bmc"} {
		e.do(request, "")
	}
}

// A working BMC is to be replaced by a bad one. It stays, and no answer has the password.
func TestSetBMC_BadInputChangesNothing(t *testing.T) {
	a := newAPI(t)
	a.refused(404, "itemNotFound", "has no BMC", "POST", "/nodes/node-1/power-on", "")
	a.want(200, "PUT", "/nodes/node-1/bmc", newBMC("IPMI://On/", ""), nil)
	for body, want := range map[string]string{
		newBMC("http://on", ""):                     "must be ipmi://",
		newBMC("ipmi://u:hunter2@on", ""):           "must not contain",
		newBMC("ipmi://denied", ""):                 "It is denied",
		newBMC("ipmi://unreachable", ""):            "try another node",
		newBMC("ipmi://off", ""):                    "another host",
		newBMC("https://on", `,"delay":"5"`):        "duration",
		newBMC("https://on", `,"delay":"-5s"`):      "delay",
		newBMC("https://on", `,"power_off":"yes"`):  "policy",
		newBMC("https://on", `,"fingerprint":"ab"`): "64 hexadecimal",
		newBMC("https://on", `,"ca_cert":"x"`):      "CA certificate",
		newBMC("https://on", `,"system_uuid":"x"`):  "not a UUID",
	} {
		status, _, text := a.ask("PUT", "/nodes/node-1/bmc", "admin", body)
		if status != 400 || !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("%s: %d %s", body, status, text)
		}
	}
	a.second()
	a.want(409, "PUT", "/nodes/node-0/bmc", newBMC("https://on", ""), nil)
	for _, path := range []string{"/nodes", "/nodes/node-1/bmc"} {
		if _, _, text := a.ask("GET", path, "admin", ""); !strings.Contains(text, `"ipmi://on"`) || strings.Contains(text, "hunter2") {
			t.Errorf("%s: %s", path, text)
		}
	}
}
