package backups

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newSite(t *testing.T) (*harness.Cluster, harness.Network) {
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 1, Outside: true, Flags: []string{"--disk-ratio", "100"}}, 25*time.Minute)
	return s, s.CreateCloudResources(small)
}

// backupCommand runs "kilonova backup" on the first node, and reads its JSON into out unless that is nil.
func backupCommand(s *harness.Cluster, out any, args ...string) {
	s.T.Helper()
	text := s.Kilonova(s.Nodes[0], append([]string{"backup", "-o", "json"}, args...)...)
	if out != nil {
		s.Must(json.NewDecoder(strings.NewReader(text[max(strings.Index(text, "{\n"), 0):])).Decode(out))
	}
}

func awaitGuest(s *harness.Cluster, id string) *harness.Guest {
	return s.AwaitGuest(s.Nodes[0], s.WaitStatus(s.Nodes[0], id, "ACTIVE", harness.BootLimit))
}

func awaitPing(s *harness.Cluster, address string) {
	s.T.Helper()
	s.Eventually(address+" answers the outside", harness.BootLimit, func() error {
		_, err := s.Lab.Outside().Run(s.Ctx, "ping", "-c", "1", "-W", "2", address)
		return err
	})
}

// A guest behind a router is saved by a schedule with a restore test, without one of its volumes, and is
// copied to a second target. A second cluster reads that, and restores the project: first as a drill that
// reaches nothing outside, and then with its router and floating IP.
func TestSecondSite_RestoresAProject(t *testing.T) {
	t.Parallel()
	first, external := newSite(t)
	inside := first.NewPrivateNetwork("inside", "10.9.0.0/24")
	first.NewRouter("edge", external, inside.Subnet)
	port := first.NetworkCreate("ports", harness.Object{"network_id": inside.ID, "fixed_ips": []harness.Object{{"ip_address": "10.9.0.77"}},
		"security_groups": []string{first.NewSecurityGroup("ping", harness.Object{"protocol": "icmp"})}})
	floating := first.NewFloatingIP(external, port.ID).Floating
	request := first.PlainServer("shop")
	request["networks"] = []harness.Object{{"port": port.ID}}
	original := awaitGuest(first, first.CreateServer(first.Nodes[0], request))
	scratch := first.MakeVolume("scratch", nil)
	original.Attach(scratch)
	first.AwaitVolume(scratch, "in-use")
	original.Command("echo orders >/disk/mark; sync")

	var near struct {
		Key string `json:"recovery_key"`
	}
	far, keyFile := t.TempDir(), filepath.Join(t.TempDir(), "key")
	backupCommand(first, &near, "target", "add", "near", "--dir", t.TempDir())
	first.Must(os.WriteFile(keyFile, []byte(near.Key), 0o600))
	backupCommand(first, nil, "target", "add", "far", "--dir", far, "--for-copies-of", "near", "--bandwidth", "20MiB/s")
	backupCommand(first, nil, "schedule", "create", "nightly", "--server", "shop", "--exclude", "scratch", "--test-every", "7d", "--disable")
	backupCommand(first, nil, "schedule", "run", "nightly")
	first.Eventually("the restore test passes, and its server is removed", harness.BootLimit, func() error {
		var list clusterapi.Backups
		var servers struct{ Servers []struct{ ID string } }
		if err := errors.Join(first.Get(first.Ctx, first.Nodes[0], "/cluster/v1/backups?schedule=nightly", &list),
			first.Get(first.Ctx, first.Nodes[0], "/compute/v2.1/servers?all_tenants=true", &servers)); err != nil {
			return err
		}
		if test := list.Backups[0].RestoreTest; test.Status != "passed" || len(servers.Servers) != 1 {
			return fmt.Errorf("the test is %+v, and there are %d servers", test, len(servers.Servers))
		}
		t.Log(list.Backups[0].RestoreTest.Message)
		return nil
	})
	backupCommand(first, nil, "schedule", "create", "copy", "--copy-from", "near", "--target", "far", "--disable")
	backupCommand(first, nil, "schedule", "run", "copy")

	second, _ := newSite(t)
	backupCommand(second, nil, "target", "add", "far", "--dir", far, "--read-only", "--recovery-key-file", keyFile)
	restore := func(flags ...string) (*harness.Guest, clusterapi.ProjectRestore) {
		var result clusterapi.ProjectRestore
		backupCommand(second, &result, append([]string{"restore-project", "admin", "--target", "far", "--yes"}, flags...)...)
		t.Log(result.Notes)
		restored := awaitGuest(second, result.Items[0].ID)
		got := second.PortsOf(restored.ID)[0]
		if mark := restored.Command("cat /disk/mark"); !strings.Contains(mark, "orders") || got.MAC != port.MAC || got.FixedIPs[0].Address != "10.9.0.77" {
			t.Fatalf("the guest has the mark %q and the port %+v", mark, got)
		}
		return restored, result
	}
	const pings = "for a in 10.9.0.1 %s; do ping -c 3 -W 5 $a >/dev/null 2>&1 && echo reached || echo silent; done"
	drill, _ := restore("--drill")
	if got := strings.Fields(drill.Command(fmt.Sprintf(pings, second.Lab.Outside().Router()))); fmt.Sprint(got) != "[reached silent]" {
		t.Errorf("in the drill, the router and the outside are %v", got)
	}
	awaitPing(first, floating)
	drill.Release()

	_, result := restore("--as", "shop")
	var addresses struct{ FloatingIPs []harness.NetworkResource }
	second.Must(second.Get(second.Ctx, second.Nodes[0], harness.NetworkAPI+"floatingips?project_id="+result.ProjectID, &addresses))
	awaitPing(second, addresses.FloatingIPs[0].Floating)
}
