package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (l *lab) allowCustomSizes(maxDiskGiB int64) {
	l.t.Helper()
	s := l.Local().Settings()
	s.CustomSizes = cluster.CustomSizeSettings{Allowed: true, MaxDiskGiB: maxDiskGiB}
	l.Must(&cluster.PutSettings{Settings: s})
}

// A member gets a custom size only if the operator allows it, within the quota and the disk limit.
func TestCustomSize_IsLimitedForMembers(t *testing.T) {
	l := newLab(t)
	create := func(token, ref string) *answer {
		return l.do(token, "2.79", "POST", "/servers", l.request("s", object{"flavorRef": ref}))
	}
	create("demo", "custom-2c-128m-3g").fails(403, "Custom sizes are turned off")
	create("admin", "custom-2c-128m-3g").want(202)
	l.allowCustomSizes(3)
	create("demo", "custom-2c-128m-3g").want(202)
	create("demo", "custom-2c-128m-4g").fails(403, "at most 3 GiB")
	create("demo", "custom-2c-128m").fails(403, "zero disk")
	create("demo", "custom-999c-128m-3g").fails(403, "Quota exceeded")
	create("demo", "custom-128m-3g").fails(400, "needs both vCPUs and memory")
	create("demo", "custom-1c-4m-3g").fails(400, "at least 64 MiB")
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "hidden", Name: "hidden", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, Private: true}})
	for _, ref := range []string{"custom", "custom-0c-128m-3g", "custom-128m-1c", "custom-2c-of-none", "custom-2c-of-hidden"} {
		create("demo", ref).fails(400, "could not be found")
		l.do("demo", "2.1", "GET", "/flavors/"+ref, nil).want(404)
	}
}

// A resize names only the memory. The server keeps the rest, and clients see a flavor at every microversion.
func TestCustomSize_ResizeKeepsTheRest(t *testing.T) {
	l := newLab(t)
	l.allowCustomSizes(1)
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "base", Name: "base", VCPUs: 2, MemoryMiB: 64, DiskGiB: 2, SwapMiB: 16,
		ExtraSpecs: map[string]string{"quota:cpu_shares": "50"}}})
	id := l.server("demo", "s", object{"flavorRef": "base"})
	resize := func(ref string) *answer { return l.act("demo", "2.1", id, object{"resize": object{"flavorRef": ref}}) }
	resize("custom-2c").fails(400, "has this size already")
	resize("custom-1g").fails(400, "Resize down")
	resize("custom-3g").fails(403, "at most 2 GiB")
	resize("custom-128m").want(202)
	l.carryOn(id, &l.Node)

	const want = "custom-2c-128m-2g-of-base"
	if got := l.do("demo", "2.1", "GET", "/servers/"+string(id), nil).text("server", "flavor", "id"); got != want {
		t.Fatalf("the flavor's ID is %s, want %s", got, want)
	}
	server := l.do("demo", "2.47", "GET", "/servers/"+string(id), nil).at("server", "flavor").(map[string]any)
	flavor := l.do("demo", "2.75", "GET", "/flavors/"+want, nil).want(200).at("flavor").(map[string]any)
	for _, f := range []map[string]any{server, flavor} {
		specs, _ := f["extra_specs"].(map[string]any)
		if f["vcpus"] != 2.0 || f["ram"] != 128.0 || f["disk"] != 2.0 || f["swap"] != 16.0 || specs["quota:cpu_shares"] != "50" {
			t.Errorf("the flavor is %v", f)
		}
	}
	l.do("demo", "2.1", "GET", "/flavors/"+want+"/os-extra_specs/quota:cpu_shares", nil).want(200)
	l.do("admin", "2.1", "POST", "/flavors/"+want+"/os-extra_specs", object{"extra_specs": object{"a": "b"}}).want(404)
}
