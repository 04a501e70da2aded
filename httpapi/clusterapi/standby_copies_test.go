package clusterapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// standbyOn gives a node the copy of another site's server "far".
func (a *api) standbyOn(node cluster.NodeID, ports ...cluster.SavedPort) {
	a.t.Helper()
	project := a.Projs["demo"]
	spec := cluster.Spec{Name: "far", Hostname: "far", Flavor: cluster.Flavor{ID: "s", Name: "s", VCPUs: 1, MemoryMiB: 128, DiskGiB: 1, RxTxFactor: 1}}
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: a.Node.ID, ReadOnly: true}})
	a.Must(&cluster.PutStandby{ID: "sb", Project: project, Target: "t", MaxAge: time.Hour})
	a.Must(&cluster.ImportBackup{Target: "t", Backup: cluster.Backup{
		ID: "b", Kind: cluster.BackupOfServer, Project: project, Source: cluster.BackupSource{ID: "far"}, Times: cluster.BackupTimes{Data: a.Local().Time()},
		Stored: cluster.StoredBackup{Manifest: "b", Project: project, Disks: []cluster.BackupDisk{{Name: cluster.RootDiskID, Bytes: 1 << 30}}},
		Saved:  &cluster.BackupContents{Cluster: "other", Server: &cluster.SavedServer{ID: "far", Spec: spec, Ports: ports}},
	}})
	a.Must(&cluster.DescribeStandby{ID: "sb", Data: 1, Saved: &cluster.SavedProject{ID: project, Servers: []cluster.SavedReference{{ID: "far"}}}})
	a.Must(&cluster.AddStandbyMember{
		Standby: "sb", ID: "far", Restore: cluster.RestoreRequest{ID: "fill", Backup: "b", By: cluster.By{User: a.Users["demo"]}},
		Server: &cluster.RestoreServerBackup{Spec: spec, Server: cluster.NewInstance{Name: "far", Hostname: "far"}},
	})
	a.finishRestore("far", node)
}

// finishRestore places a server that is being restored, and reports its disks as written.
func (a *api) finishRestore(id cluster.InstanceID, node cluster.NodeID) {
	a.t.Helper()
	in, _ := a.Local().Instance(id)
	if in.Node == "" {
		a.Must(&cluster.PlaceInstance{ID: id, Node: node, Generation: in.Generation, Epoch: in.Epoch})
	}
	a.Must(&cluster.ReportBackupRestore{ID: in.Mode.Restore, Node: node, Done: true})
}

// The previews of a drain, a replacement and a removal agree that a copy is fetched again, until its target fails.
func TestStandbyCopy_IsLostOnlyIfNothingFetchesItAgain(t *testing.T) {
	a := newAPI(t)
	a.standbyOn(a.threeHosts())
	a.want(http.StatusNoContent, "POST", "/nodes/node-2/drain", "", nil)
	for lost := range 2 {
		var res struct {
			Node        clusterapi.Node
			Removal     clusterapi.Removal
			Replacement clusterapi.Replacement
		}
		for _, path := range []string{"", "/removal", "/replacement"} {
			a.want(http.StatusOK, "GET", "/nodes/node-2"+path, "", &res)
		}
		if d := res.Node.Drain; d.Left != 1 || d.Stuck != lost {
			t.Errorf("the drain is %+v", d)
		}
		if r := res.Removal; len(r.Lost) != lost || len(r.Refetched) != 1-lost {
			t.Errorf("the removal is %+v", r)
		}
		if r := res.Replacement; len(r.Remains) != lost || len(r.Refetched) != 1-lost {
			t.Errorf("the replacement is %+v", r)
		}
		a.Must(&cluster.DescribeStandby{ID: "sb", Fault: "It is not mounted."})
	}
}

// Another project takes the address that a standby's server has on a shared network.
func TestStandby_NamesTheAddressesThatAnActivationWouldChange(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "office", Name: "office", Project: a.Projs["admin"], Type: cluster.NetworkVXLAN, MTU: 1400, Shared: true}})
	a.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{
		ID: "office-v4", Project: a.Projs["admin"], Network: "office", CIDR: "10.8.0.0/24", Pools: []cluster.AddressPool{{Start: "10.8.0.2", End: "10.8.0.9"}},
	}})
	a.standbyOn(a.Node.ID, cluster.SavedPort{
		ID: "eth0", Network: cluster.SavedReference{ID: "office"}, MAC: "fa:16:3e:00:00:05", Addresses: []cluster.SavedAddress{{Address: "10.8.0.5"}},
	})
	var res struct{ Standby clusterapi.Standby }
	if a.want(http.StatusOK, "GET", "/standbys/sb", "", &res); len(res.Standby.ChangedAddresses)+len(res.Standby.Obstacles) > 0 {
		t.Fatalf("the standby is %+v", res.Standby)
	}
	a.Must(&cluster.PutPort{Port: cluster.Port{
		ID: "other", Project: a.Projs["admin"], Network: "office", MAC: "fa:16:3e:00:00:06", FixedIPs: []cluster.FixedIP{{Subnet: "office-v4", Address: "10.8.0.5"}},
	}})
	const note = "The server far does not get its address 10.8.0.5 back."
	a.saysAs("admin", 200, "GET /standbys/sb", "", `"changed_addresses":["`+note)
	a.saysAs("admin", 200, "GET /status", "", "would not keep 1 of its addresses. "+note)
}
