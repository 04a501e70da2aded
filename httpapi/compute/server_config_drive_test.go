package compute_test

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A server goes without a config drive only if it asks to and can reach the metadata service.
func TestCreate_LeavesOutTheConfigDriveOnlyWhereItIsNotNeeded(t *testing.T) {
	l := newLab(t)
	private := func(dhcp bool) cluster.NetworkID {
		id := cluster.NetworkID(rest.NewUUID())
		l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: id, Project: l.Projs["demo"], Type: cluster.NetworkVXLAN, MTU: 1450}})
		l.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: cluster.SubnetID(rest.NewUUID()), Project: l.Projs["demo"], Network: id,
			CIDR: "10.0.0.0/24", Pools: []cluster.AddressPool{{Start: "10.0.0.2", End: "10.0.0.254"}}, DHCP: dhcp}})
		return id
	}
	leasing, static := private(true), private(false)
	for name, c := range map[string]struct {
		asked    any
		networks []cluster.NetworkID
		want     bool
	}{
		"declined":                 {false, []cluster.NetworkID{leasing, static}, false},
		"not mentioned":            {nil, []cluster.NetworkID{leasing}, true},
		"asked for":                {true, []cluster.NetworkID{leasing}, true},
		"no DHCP on the first NIC": {false, []cluster.NetworkID{static, leasing}, true},
		"a flat network":           {false, []cluster.NetworkID{leasing, l.network}, true},
	} {
		var networks []object
		for _, id := range c.networks {
			networks = append(networks, object{"uuid": id})
		}
		id := l.create("demo", name, object{"config_drive": c.asked, "networks": networks})
		in, _ := l.Local().Instance(id)
		if in == nil {
			t.Fatalf("%s: there is no instance", name)
		}
		listed := slices.ContainsFunc(l.Local().DisksOf(in), func(d cluster.GuestDisk) bool { return d.ID == cluster.ConfigDriveID })
		if in.Spec.HasConfigDrive() != c.want || listed != c.want {
			t.Errorf("%s: it has a drive: %t, among its disks: %t, want %t", name, in.Spec.HasConfigDrive(), listed, c.want)
		}
		spec := in.Spec
		if spec.Boot.Properties = map[string]string{"img_config_drive": "mandatory"}; !spec.HasConfigDrive() {
			t.Errorf("%s: an image that demands a drive gets none", name)
		}
	}
}
