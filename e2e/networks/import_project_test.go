package networks

import (
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A running guest with data on its root disk and on a volume moves to another cluster with its project. It then takes a
// login at its floating IP there, with its data, and that address is silent at the source.
func TestImportProject_MovesARealGuest(t *testing.T) {
	old, s := newSite(t, 1), newSite(t, 1)
	private := old.NewPrivateNetwork("private", "10.0.0.0/24")
	old.NewRouter("router", old.lan, private.Subnet)
	v := old.create("shop", 0, old.port(private, "10.0.0.7", old.open), nil)
	old.await(v)
	old.Kilonova(old.Nodes[0], "volume", "create", "data", "--size", "1", "--wait")
	old.Kilonova(old.Nodes[0], "volume", "attach", "data", "shop", "--wait")
	floating := old.NewFloatingIP(old.lan, v.port.ID)
	old.logsIn(floating.Floating, v)
	v.says("cat /proc/partitions", "vdb")
	v.Command("for disk in vda vdb; do echo data-$disk | dd of=/dev/$disk bs=1M seek=900; done; sync")

	old.Kilonova(old.Nodes[0], "project", "create", "operators") // Members could lift a lock from their own project.
	old.Kilonova(old.Nodes[0], "role", "add", "admin", "--user", "admin", "--project", "operators")
	clouds := map[string]map[string]any{}
	for name, each := range map[string]*site{"old": old, cloud.CloudName: s} {
		var file struct{ Clouds map[string]map[string]any }
		text, err := os.ReadFile(each.CloudsFile())
		s.Must(err)
		s.Must(yaml.Unmarshal(text, &file))
		clouds[name] = file.Clouds[cloud.CloudName]
	}
	clouds["old"]["auth"].(map[string]any)["project_name"] = "operators"
	text, err := yaml.Marshal(map[string]any{"clouds": clouds})
	s.Must(err)
	file := filepath.Join(t.TempDir(), "clouds.yaml")
	s.Must(os.WriteFile(file, text, 0o600))
	cmd := s.Nodes[0].KilonovaOutside(s.Ctx, "import", "project", "openstack://old", "admin", "--as", "shop", "--shutdown", "--yes", "--temp-dir", t.TempDir())
	cmd.Env = append(cmd.Env, "OS_CLIENT_CONFIG_FILE="+file)
	out, err := cmd.CombinedOutput()
	t.Logf("the move says:\n%s", out)
	s.Must(err)

	var here struct{ FloatingIP harness.NetworkResource }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/network/v2.0/floatingips/"+floating.ID, &here))
	moved := &server{&harness.Guest{Cluster: s.Cluster, Server: harness.Server{ID: v.ID, Name: v.Name}, Via: s.Nodes[0]}, v.port}
	s.await(moved)
	s.key = old.key
	s.logsIn(here.FloatingIP.Floating, moved)
	for _, disk := range []string{"vda", "vdb"} {
		moved.says("dd if=/dev/"+disk+" bs=1M skip=900 count=1 | head -c 9", "data-"+disk)
	}
	moved.says("ip address", "10.0.0.7/24")
	old.answersOutside(floating.Floating, false)
	if got := old.AwaitSettled(v.ID); got.Status != "SHUTOFF" {
		t.Errorf("the source's server is %s", got.Status)
	}
}
