package node

import (
	"bytes"
	"net/http"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node/backups"
)

// A schedule of 0.7.0 saved a project with a large description. The backup of the server wheel has
// that description only as the shared disk. This build reads it, and the data of the server's volume.
func TestUpgrade_BackupWithASharedDescriptionIsRead(t *testing.T) {
	unpackPool(t, 19)
	ctx, view := t.Context(), reproduceSnapshot(t, "v19.snapshot")
	all := slices.Collect(view.Backups(cluster.BackupQuery{}))
	i := slices.IndexFunc(all, func(b *cluster.Backup) bool { return b.Source.Name == "wheel" })
	if i < 0 {
		t.Fatal("the server wheel has no backup")
	}
	b := all[i]
	target, _ := view.BackupTarget(b.Target)
	r, err := backups.Open(ctx, view, target)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	m, err := r.Manifest(ctx, b.Stored.Manifest)
	if err != nil {
		t.Fatal(err)
	}
	if own, err := cluster.DecodeSavedProject(m.Description); own != nil || err != nil {
		t.Fatalf("the manifest must not describe the project, but gives %+v, %v", own, err)
	}

	p, err := backups.Targets{}.SavedProject(ctx, view, b)
	if err != nil || p == nil {
		t.Fatalf("the shared description gives %+v, %v", p, err)
	}
	rules := slices.DeleteFunc(p.Rules, func(r *cluster.SecurityGroupRule) bool { return r.Description == "" })
	if p.Name != "mill" || len(p.Servers) != 3 || len(rules) != 90 || len(p.FloatingIPs) != 1 || len(p.Balancers) != 1 {
		t.Errorf("the project %s has %d servers, %d described rules, %d floating IPs and %d load balancers, want mill with 3, 90, 1 and 1",
			p.Name, len(p.Servers), len(rules), len(p.FloatingIPs), len(p.Balancers))
	}

	disk, err := r.OpenDisk(ctx, m, string(b.Saved.Volumes[0].ID))
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	want := append(bytes.Repeat([]byte("flour..."), 8<<10), make([]byte, 64<<10)...)
	got := make([]byte, len(want))
	if _, err := disk.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) || disk.Size() != 1<<30 {
		t.Errorf("the volume has %d bytes, and begins with %q (%v), want 1 GiB with the image grain", disk.Size(), got[:16], err)
	}
}

// A state of 0.7.0 has usage meters, and the line of a volume for the seconds before it was attached.
// The test reads the snapshot, because a running node forgets that month after 400 days.
func TestUpgrade_SnapshotHasUsage(t *testing.T) {
	view := reproduceSnapshot(t, "v19.snapshot")
	used := map[string]cluster.Amounts{}
	for _, line := range view.Statement("", view.Time().Month(), view.Time()) {
		used[line.Subject.Name] = line.Used
	}
	if u := used["wheel"]; u.VCPUs == 0 || u.FloatingIPs == 0 || u.BackupGiB == 0 {
		t.Errorf("the server wheel has used %+v, want a vCPU, a floating IP and backups", u)
	}
	if u := used["of-wheel"]; len(u.Disks) != 1 || u.Disks[0].GiB == 0 {
		t.Errorf("the volume of-wheel has used %+v by itself, want one disk", u)
	}
}

// serverID returns the ID of a server of any project.
func (f *fixture) serverID(name string) string {
	f.t.Helper()
	var list struct{ Servers []struct{ ID string } }
	if f.get("/compute/v2.1/servers?all_tenants=1&name="+name, &list); len(list.Servers) != 1 {
		f.t.Fatalf("the servers named %s are %+v", name, list.Servers)
	}
	return list.Servers[0].ID
}

// holdsAccess looks for an administrator's network grant, a server's operator and its floating IP.
func (f *fixture) holdsAccess() {
	f.t.Helper()
	var list struct {
		Grants []clusterapi.NetworkGrant `json:"network_grants"`
	}
	f.get("/cluster/v1/network-grants", &list)
	given := slices.DeleteFunc(list.Grants, func(g clusterapi.NetworkGrant) bool { return g.Kept })
	if len(given) != 1 || given[0].Kind != cluster.GrantReachHosts || given[0].Object.Name != "hatch" {
		f.t.Errorf("the grants that an administrator gave are %+v, want reach-hosts for hatch", given)
	}
	var wheel struct{ Operators []clusterapi.Operator }
	if f.get("/cluster/v1/instances/"+f.serverID("wheel")+"/operators", &wheel); len(wheel.Operators) != 1 || wheel.Operators[0].Name != "mason" {
		f.t.Errorf("the operators of wheel are %+v, want mason", wheel.Operators)
	}
	var res struct{ FloatingIPs []networkObject }
	f.get("/network/v2.0/floatingips", &res)
	if ips := res.FloatingIPs; len(ips) != 1 || ips[0].Floating != "203.0.113.3" || ips[0].Fixed != "10.203.0.2" {
		f.t.Errorf("the floating IPs are %+v, want that of wheel", ips)
	}
}

// holdsPinnedBackup checks that only the last backup of the evacuated server is exempt from retention.
func (f *fixture) holdsPinnedBackup() {
	f.t.Helper()
	var list clusterapi.Backups
	f.get("/cluster/v1/backups?all_projects=true", &list)
	pinned := slices.DeleteFunc(list.Backups, func(b clusterapi.Backup) bool { return !b.Pinned })
	if len(pinned) != 1 || pinned[0].Source.Name != "chute" || pinned[0].Status != "available" {
		f.t.Errorf("the pinned backups are %+v, want that of chute", pinned)
	}
}

// holdsHandover repeats the request for a handover, which must report the one that the release completed.
func (f *fixture) holdsHandover() {
	f.t.Helper()
	var res struct {
		Handover clusterapi.HandedOver `json:"hand_over"`
	}
	status := f.call(f.at, http.MethodPost, "/cluster/v1/projects/ferry/hand-over", "application/json", []byte(`{"hand_over":{}}`), &res)
	const code = "c934746b-a747-48db-8002-c137de05ef2b"
	if h := res.Handover; status != http.StatusAccepted || h.Code != code || h.Status != "complete" || len(h.Backups) != 1 {
		f.t.Errorf("the handover of ferry is %+v (%d), want %s complete with one backup", h, status, code)
	}
}

// removesMemberWithItsServer deletes a server that a load balancer has as its member.
func (f *fixture) removesMemberWithItsServer() {
	f.t.Helper()
	members := func() int {
		var list struct{ Pools []struct{ Members []any } }
		if f.get("/load-balancer/v2/lbaas/pools?name=weir-80", &list); len(list.Pools) != 1 {
			f.t.Fatalf("the pools of weir are %+v", list.Pools)
		}
		return len(list.Pools[0].Members)
	}
	if n := members(); n != 1 {
		f.t.Fatalf("the load balancer weir has %d members, want 1", n)
	}
	if status := f.call(f.at, http.MethodDelete, "/compute/v2.1/servers/"+f.serverID("wheel"), "application/json", nil, nil); status != http.StatusNoContent {
		f.t.Fatalf("delete wheel: %d", status)
	}
	f.lan.until("the member is removed with its server", func() bool { return members() == 0 })
}
