package node

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/release"
)

// A node was stopped, its program was replaced by this build's, and it is started again. That was done at each release: all that
// the former build had promised is there, it is written on, and the next start finds that, too.
func TestUpgrade_DataDirectoriesOfEveryFormatAreOpened(t *testing.T) {
	for _, version := range releasedCommandSets {
		t.Run(fmt.Sprintf("version %d", version), func(t *testing.T) {
			l := newLAN(t)
			cfg := l.config(1) // another address than it had
			cfg.Name = ""
			unpack(t, filepath.Join("testdata", "upgrade", fmt.Sprintf("v%d.tar.gz", version)), cfg.DataDir)
			if version >= 16 {
				unpackPool(t, version)
			}
			id, err := (&dataDir{path: cfg.DataDir}).enrolment()
			if err != nil {
				t.Fatal(err)
			}
			cfg.MovedFrom = id.Bind
			n := l.run(cfg)
			l.until("it leads", func() bool { return n.knows("fixture", cfg.Bind) })
			f := fixture{newAdministrator(t, n, n), n, l}
			if version >= 15 {
				f.removesSecondNode(version)
			}
			f.holds(version)
			if version == 10 { // It has no private network, whose MTU would hold the encryption back.
				l.until("encryption is on", func() bool { return n.encryptionIs("private networks are encrypted between nodes") })
			}
			made := f.writesOn()
			if err := n.stop(); err != nil {
				t.Fatal(err)
			}
			f.at = l.run(cfg)
			l.until("it leads again", func() bool { return f.at.knows("fixture", cfg.Bind) })
			f.administrator = newAdministrator(t, f.at, f.at)
			l.until("all that was written is there", func() bool {
				return fmt.Sprint(f.servers()) == fmt.Sprint(map[string]string{"runs": "ACTIVE", "stopped": "SHUTOFF", made: "ACTIVE"})
			})
			var log struct{ Events []cluster.EventJSON }
			f.get("/cluster/v1/events?action=flavor.delete", &log)
			log.Events = slices.DeleteFunc(log.Events, func(e cluster.EventJSON) bool { return e.Object.Name != "scratch" })
			if version >= 13 && len(log.Events) != 15 {
				t.Errorf("%d of the 15 events of deleted flavors are left", len(log.Events))
			}
			log.Events = nil
			creates := 1
			if version >= 15 { // The servers of earlier fixtures are older than the event log.
				creates += 4
			}
			if version >= 17 { // Those of the project ruins.
				creates += 6
			}
			if version >= 18 { // Those of the project depot.
				creates += 2
			}
			if version >= 19 { // Those of the projects mill and ferry, and the guest of a verification.
				creates += 5
			}
			f.get("/cluster/v1/events?action=server.create", &log)
			log.Events = slices.DeleteFunc(log.Events, func(e cluster.EventJSON) bool { return e.Action != "server.create" })
			if len(log.Events) != creates || !slices.ContainsFunc(log.Events, func(e cluster.EventJSON) bool { return e.Object.Name == made }) {
				t.Errorf("the events of creates are %+v", log.Events)
			}
		})
	}
}

// releasedCommandSets holds the command set of each release.
var releasedCommandSets = func() (sets []uint32) {
	for _, r := range release.All {
		sets = append(sets, r.Commands)
	}
	return sets
}()

// A snapshot of each release is read, passes every consistency check and is written back unchanged,
// so that old and new nodes can exchange snapshots and agree on the state hash.
func TestUpgrade_SnapshotOfEachReleaseIsReproduced(t *testing.T) {
	for _, version := range releasedCommandSets {
		t.Run(fmt.Sprintf("version %d", version), func(t *testing.T) { reproduceSnapshot(t, fmt.Sprintf("v%d.snapshot", version)) })
	}
}

func reproduceSnapshot(t *testing.T, name string) *cluster.View {
	saved, err := os.ReadFile(filepath.Join("testdata", "upgrade", name))
	if err != nil {
		t.Fatal(err)
	}
	state, err := cluster.ReadState(bytes.NewReader(saved))
	if err != nil {
		t.Fatal(err)
	}
	if err := state.View().Verify(); err != nil {
		t.Error(err)
	}
	var written bytes.Buffer
	if _, err := state.View().WriteTo(&written); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(written.Bytes(), saved) {
		t.Error("the snapshot changed when it was written back")
	}
	return state.View()
}

// A backup of each release is restored as a new cluster that has the original one's resources.
func TestUpgrade_BackupOfEachReleaseIsRestored(t *testing.T) {
	for _, version := range releasedCommandSets {
		t.Run(fmt.Sprintf("version %d", version), func(t *testing.T) { restoreBackup(t, version) })
	}
}

func restoreBackup(t *testing.T, version uint32) {
	saved, err := os.ReadFile(filepath.Join("testdata", "upgrade", fmt.Sprintf("v%d.backup", version)))
	if err != nil {
		t.Fatal(err)
	}
	l := newLAN(t)
	cfg := l.config(1)
	head, _, err := Restore(cfg, bytes.NewReader(saved))
	if err != nil {
		t.Fatal(err)
	}
	instances := 3
	if version >= 17 { // The projects ruins and shop have six more.
		instances += 6
	}
	if version >= 18 { // The project depot has two.
		instances += 2
	}
	if version >= 19 { // The projects mill and ferry have four.
		instances += 4
	}
	if head.Commands != version || head.Instances != instances {
		t.Errorf("the backup's header is %+v", head)
	}
	n := l.run(cfg)
	l.until("the restored cluster answers", func() bool { return n.knows(cfg.Name, cfg.Bind) })
	f := fixture{newAdministrator(t, n, n), n, l}
	// The guests were on the original cluster's node, so their servers are in error.
	want := map[string]string{"runs": "ERROR", "stopped": "ERROR", "named": "ERROR"}
	if got := f.servers(); !maps.Equal(got, want) {
		t.Errorf("the servers are %v, want %v", got, want)
	}
	var users struct{ Users []struct{ Name string } }
	f.get("/identity/v3/users?name=mason", &users)
	if len(users.Users) != 1 {
		t.Errorf("the users named mason are %+v", users.Users)
	}
}

// unpack makes a data directory of an archive.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatalf("%v: see testdata/upgrade/README.md", err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.Clean("/"+h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o711)
		} else {
			err = writeSparse(path, r, h.Size)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// writeSparse writes a file that takes no room where it is empty: a volume is a GiB of nothing.
func writeSparse(path string, from io.Reader, size int64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	block, empty := make([]byte, 1<<20), make([]byte, 1<<20)
	for at := int64(0); at < size; {
		n, err := io.ReadFull(from, block[:min(size-at, int64(len(block)))])
		if err != nil {
			return err
		}
		if !bytes.Equal(block[:n], empty[:n]) {
			if _, err := f.WriteAt(block[:n], at); err != nil {
				return err
			}
		}
		at += int64(n)
	}
	return f.Truncate(size)
}

// fixture is a node of an earlier format, run by this build.
type fixture struct {
	*administrator
	at  *running
	lan *lan
}

// get reads a resource of the API.
func (f *fixture) get(path string, out any) {
	f.t.Helper()
	if status := f.call(f.at, http.MethodGet, path, "application/json", nil, out); status != http.StatusOK {
		f.t.Fatalf("GET %s: %d", path, status)
	}
}

// servers are the statuses of all servers by name.
func (f *fixture) servers() map[string]string {
	f.t.Helper()
	var res struct {
		Servers []struct{ Name, Status string }
	}
	f.get("/compute/v2.1/servers/detail", &res)
	out := map[string]string{}
	for _, s := range res.Servers {
		out[s.Name] = s.Status
	}
	return out
}

// holds looks for everything that the fixtures of a version have.
func (f *fixture) holds(version uint32) {
	f.t.Helper()
	f.lan.until("the servers are as they were", func() bool {
		return fmt.Sprint(f.servers()) == fmt.Sprint(map[string]string{"runs": "ACTIVE", "stopped": "SHUTOFF", "named": "ACTIVE"})
	})
	for _, noun := range []struct {
		since                  uint32
		path, list, key, value string
	}{
		{10, "/identity/v3/projects", "projects", "name", "guild"},
		{10, "/identity/v3/users", "users", "name", "mason"},
		{10, "/compute/v2.1/flavors", "flavors", "name", "tiny"},
		{10, "/image/v2/images", "images", "status", "active"},
		{10, "/network/v2.0/networks", "networks", "name", "lan"},
		{10, "/network/v2.0/subnets", "subnets", "cidr", "10.200.0.0/24"},
		{10, "/network/v2.0/ports", "ports", "name", "spare"},
		{10, "/compute/v2.1/os-server-groups", "server_groups", "name", "apart"},
		{10, "/compute/v2.1/os-aggregates", "aggregates", "name", "rack"},
		{10, "/volume/v3/volumes/detail", "volumes", "name", "store"},
		{12, "/network/v2.0/networks?name=yard", "networks", "provider:network_type", "vxlan"},
		{12, "/network/v2.0/routers", "routers", "name", "gate"},
		{12, "/network/v2.0/ports?fixed_ips=ip_address%3D10.201.0.1", "ports", "device_owner", "network:router_interface"},
		{14, "/load-balancer/v2/lbaas/loadbalancers", "loadbalancers", "name", "front"},
		{14, "/cluster/v1/backup-targets", "backup_targets", "name", "vault"},
		{14, "/cluster/v1/backups", "backups", "status", "available"},
		{14, "/cluster/v1/backup-schedules?all_projects=true", "backup_schedules", "time_zone", "Europe/Berlin"},
		{14, "/cluster/v1/webhooks", "webhooks", "name", "alerts"},
		{15, "/cluster/v1/server-snapshots", "server_snapshots", "status", "available"},
		{15, "/key-manager/v1/secrets", "secrets", "name", "seal"},
		{15, "/network/v2.0/qos/policies", "policies", "name", "narrow"},
		{15, "/network/v2.0/trunks", "trunks", "name", "beam"},
	} {
		if version < noun.since {
			continue
		}
		var res map[string]any
		f.get(noun.path, &res)
		found := false
		all, _ := res[noun.list].([]any)
		for _, one := range all {
			fields, _ := one.(map[string]any)
			found = found || fields[noun.key] == noun.value
		}
		if !found {
			f.t.Errorf("no %s has the %s %s: %v", noun.list, noun.key, noun.value, res)
		}
	}
	var named struct {
		Servers []struct {
			Name     string
			Key      string `json:"key_name"`
			Metadata map[string]string
		}
	}
	f.get("/compute/v2.1/servers/detail?name=named", &named)
	if len(named.Servers) != 1 || named.Servers[0].Metadata["owner"] != "mason" || named.Servers[0].Key != "key" {
		f.t.Errorf("the server with metadata is %+v", named)
	}
	var settings struct{ Settings struct{ Restarts int } }
	if err := f.at.ask(http.MethodGet, "/settings", nil, &settings); err != nil || settings.Settings.Restarts != 3 {
		f.t.Errorf("the settings are %+v, %v", settings, err)
	}
	f.holdsTogether()
	if version >= 16 {
		f.holdsStorage()
	}
	if version >= 15 {
		f.holdsCopies()
	}
	if version >= 17 {
		f.holdsBadVolumes()
		f.restoresLostVolume()
		f.activatesStandby()
	}
	if version >= 18 {
		f.holdsLogTail(version)
		f.keepsPortOpen()
	}
	if version >= 19 {
		f.holdsAccess()
		f.holdsPinnedBackup()
		f.holdsHandover()
		f.removesMemberWithItsServer()
	}
}

// removesSecondNode removes the node that is never upgraded, after a look at its replica. Until then, the cluster
// of a release below the floor refuses changes.
func (f *fixture) removesSecondNode(version uint32) {
	f.t.Helper()
	var runs struct{ Servers []struct{ ID string } }
	f.get("/compute/v2.1/servers?name=runs", &runs)
	var replica json.RawMessage
	if f.get("/cluster/v1/instances/"+runs.Servers[0].ID+"/replica", &replica); !bytes.Contains(replica, []byte(`"second"`)) {
		f.t.Errorf("the replica is %s", replica)
	}
	if version < cluster.MinCommandVersion {
		f.lan.until("a change is refused", func() bool {
			err := f.at.ask(http.MethodPost, "/tokens", map[string]any{}, nil)
			return err != nil && strings.Contains(err.Error(), "until the node second is upgraded")
		})
	}
	f.lan.until("the node is confirmed dead", func() bool { return f.at.ask(http.MethodPost, "/nodes/second/confirm-dead", nil, nil) == nil })
	if err := f.at.ask(http.MethodDelete, "/nodes/second?force=true", nil, nil); err != nil {
		f.t.Fatal(err)
	}
}

// holdsLogTail looks for what only the entries after the newest snapshot have, and checks the state that they leave.
func (f *fixture) holdsLogTail(version uint32) {
	f.t.Helper()
	rounds := 1000 * (version - 17) // Each fixture continues the count of the one before.
	var churn struct {
		Servers []struct{ Metadata map[string]string }
	}
	if f.get("/compute/v2.1/servers/detail?all_tenants=1&name=churn", &churn); len(churn.Servers) != 1 || churn.Servers[0].Metadata["round"] != fmt.Sprint(rounds) {
		f.t.Errorf("the server that the log changes is %+v", churn.Servers)
	}
	var list struct{ Ports []struct{ Name string } }
	f.get("/network/v2.0/ports", &list)
	var names []string
	for _, p := range list.Ports {
		if strings.HasPrefix(p.Name, "tail-") {
			names = append(names, p.Name)
		}
	}
	if !slices.Equal(names, []string{fmt.Sprint("tail-", rounds-1)}) {
		f.t.Errorf("the log leaves the ports %v, want only its last", names)
	}
	var res struct{ State clusterapi.State }
	if f.get("/cluster/v1/state", &res); len(res.State.Violations) > 0 {
		f.t.Errorf("the state is inconsistent: %v", res.State.Violations)
	}
}

// keepsPortOpen checks that the port in an open default group has a grant to stay open.
func (f *fixture) keepsPortOpen() {
	f.t.Helper()
	f.lan.until("the open port has a kept grant", func() bool {
		var list struct {
			Grants []clusterapi.NetworkGrant `json:"network_grants"`
		}
		f.get("/cluster/v1/network-grants", &list)
		return slices.ContainsFunc(list.Grants, func(g clusterapi.NetworkGrant) bool {
			return g.Kept && g.Kind == cluster.GrantOpenIngress && g.Object.Name == "open"
		})
	})
}

// holdsCopies rolls a server back to the release's snapshot.
func (f *fixture) holdsCopies() {
	f.t.Helper()
	var list struct {
		Snapshots []struct{ ID, Status, Fault string } `json:"server_snapshots"`
	}
	const path = "/cluster/v1/server-snapshots"
	f.get(path+"?server=stopped", &list)
	f.lan.until("the rollback is accepted", func() bool {
		return f.call(f.at, http.MethodPost, path+"/"+list.Snapshots[0].ID+"/rollback", "application/json", nil, nil) == http.StatusAccepted
	})
	f.lan.until("the rollback has ended", func() bool {
		f.get(path+"?server=stopped", &list)
		return list.Snapshots[0].Status == "available"
	})
	if fault := list.Snapshots[0].Fault; fault != "" {
		f.t.Errorf("the rollback failed: %s", fault)
	}
}

// holdsTogether looks for what names something else: a volume that a server has, a rule whose peers are a security group's, and a key that was replaced.
func (f *fixture) holdsTogether() {
	f.t.Helper()
	var runs struct {
		Servers []struct {
			ID      string
			Volumes []struct{ ID string }   `json:"os-extended-volumes:volumes_attached"`
			Groups  []struct{ Name string } `json:"security_groups"`
		}
	}
	f.get("/compute/v2.1/servers/detail?name=runs", &runs)
	var store struct {
		Volumes []struct {
			ID, Status  string
			Attachments []struct {
				Server string `json:"server_id"`
			}
		}
	}
	f.get("/volume/v3/volumes/detail?name=store", &store)
	if len(runs.Servers) != 1 || len(runs.Servers[0].Volumes) != 1 || len(runs.Servers[0].Groups) != 2 || len(store.Volumes) != 1 ||
		store.Volumes[0].Status != "in-use" || store.Volumes[0].ID != runs.Servers[0].Volumes[0].ID || store.Volumes[0].Attachments[0].Server != runs.Servers[0].ID {
		f.t.Errorf("the server is %+v, and its volume %+v", runs, store)
	}
	var walls struct {
		Groups []struct{ ID string } `json:"security_groups"`
	}
	f.get("/network/v2.0/security-groups?name=walls", &walls)
	var rules struct {
		Rules []struct {
			Group string `json:"security_group_id"`
			Port  int    `json:"port_range_max"`
		} `json:"security_group_rules"`
	}
	if len(walls.Groups) == 1 {
		f.get("/network/v2.0/security-group-rules?remote_group_id="+walls.Groups[0].ID, &rules)
	}
	if len(rules.Rules) != 1 || rules.Rules[0].Group != walls.Groups[0].ID || rules.Rules[0].Port != 22 {
		f.t.Errorf("the security group is %+v, and what lets its own members in %+v", walls, rules)
	}
	if k := f.at.keys(cluster.KeysGossip); k.Ended == nil {
		f.t.Errorf("the change of the gossip key is %+v", k)
	}
}

// writesOn makes a server out of the image that was there, and deletes one.
func (f *fixture) writesOn() (name string) {
	f.t.Helper()
	var images struct{ Images []struct{ ID string } }
	f.get("/image/v2/images?name=stone", &images)
	var networks struct{ Networks []struct{ ID string } }
	f.get("/network/v2.0/networks?name=lan", &networks)
	var old struct{ Servers []struct{ ID string } }
	f.get("/compute/v2.1/servers?name=named", &old)
	if len(images.Images) != 1 || len(networks.Networks) != 1 || len(old.Servers) != 1 {
		f.t.Fatalf("the fixture has %+v, %+v, %+v", images, networks, old)
	}
	const fresh = "afresh"
	body := fmt.Appendf(nil, `{"server":{"name":%q,"imageRef":%q,"flavorRef":"tiny","networks":[{"uuid":%q}]}}`, fresh, images.Images[0].ID, networks.Networks[0].ID)
	if status := f.call(f.at, http.MethodPost, "/compute/v2.1/servers", "application/json", body, nil); status != http.StatusAccepted {
		f.t.Fatalf("create: %d", status)
	}
	if status := f.call(f.at, http.MethodDelete, "/compute/v2.1/servers/"+old.Servers[0].ID, "application/json", nil, nil); status != http.StatusNoContent {
		f.t.Fatalf("delete: %d", status)
	}
	f.lan.until("it runs, and the deleted is gone", func() bool {
		now := f.servers()
		return now[fresh] == "ACTIVE" && now["named"] == ""
	})
	return fresh
}
