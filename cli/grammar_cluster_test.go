package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// Two projects have objects with the same names. --project reaches those of one, and never the other's.
func TestCLI_GrammarResolvesNamesInTheProject(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	shop := c.one("project create shop")["id"]
	c.must("project create drill")
	c.must("network create lan --project drill --physical lan --vlan 7")
	c.must("security-group create web --project drill")
	for _, project := range []string{"shop", "drill"} {
		c.must("volume create data --size 2G --project %s", project)
		c.must("server create web --image debian --flavor small --network none --project %s --no-wait", project)
	}
	c.contains(fmt.Sprint(c.one("server create db --image debian --flavor small --network lan --project shop --wait")["addresses"]), "lan=192.0.2.")
	c.fails(`project shop: there is no network "lan"`, "network delete lan --project shop")
	c.fails(`there is no security-group "web"`, "security-group rule add web --protocol tcp --port 22 --project shop")
	c.must("volume remove data --project drill --wait")
	c.has(c.one("volume show data --project shop"), "size_gib", "2")
	c.fails("but in others", "volume show data --project drill")

	c.has(c.one("snapshot create db first --project shop"), "server_name", "db")
	c.fails("could not be found", "snapshot delete db first --project drill")
	c.must("server clone db copy --from-snapshot first --project shop --wait")
	c.fails("could not be found", "server clone db other --project drill --no-wait")
	c.must("snapshot delete db first --project shop --wait")
	c.contains(c.must("snapshot list --project shop -o json"), "[]")

	c.must("backup target add nas --dir %s", t.TempDir())
	c.has(c.one("backup create --server web --name b --project shop --wait"), "project_id", shop.(string), "status", "available")
	c.fails("there is no backup", "backup delete b --project drill")
	c.must("backup delete b --project shop --wait")
	c.must("backup schedule create nightly --project shop --keep-last 1")
	c.fails("project drill: there is no backup schedule", "backup schedule delete nightly --project drill")
	c.must("backup schedule remove nightly --project shop")

	c.contains(strings.Join(strings.Fields(c.must("quota set shop --backups 20 --backup-gigabytes 2T --memory 8G --servers 9")), " "),
		"backups 0 20", "backup-gigabytes 0 2048", " 8192 ", "instances 3 9")
	c.contains(c.must("quota show shop -o wide"), "backup-gigabytes")
	if piped := c.must("quota show shop"); strings.Contains(piped, "backup") {
		t.Errorf("a table in a pipe has new rows:\n%s", piped)
	}
}

func TestCLI_GrammarTagsAndChangesObjects(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --ram 1G --count 2 --tag web --tag prod --wait")
	c.must("server create db --image debian --flavor small --tag old --wait")
	c.has(c.one("server set db --tag prod --tag a?b --remove-tag old"), "tags", "[a?b prod]")
	c.must("server stop web-1 --wait")
	c.contains(c.notes("server stop --tag web --wait"), "Server web-1 is already stopped.", "Stopping server web-2.")
	c.contains(c.notes("server start --tag web --wait"), "Starting server web-1.\nStarting server web-2.\n") // before either is awaited
	c.must("server stop --tag web --wait")
	c.fails("has the tag", "server stop --tag none")
	for flags, want := range map[string]string{
		"--status stopped": "web-1 web-2", "--status running": "db", "--status ACTIVE": "db", "--status rebooting": "",
		"--tag prod --tag web": "web-1 web-2", "--tag prod --status running": "db", "--filter tags=a?b": "db",
	} {
		if got := c.names("server list --sort name %s", flags); got != want {
			t.Errorf("server list %s: %q, want %q", flags, got, want)
		}
	}

	c.has(c.one("network set lan --name office --description d --mtu 1400 --no-port-security"),
		"name", "office", "description", "d", "mtu", "1400", "port_security", "false", "shared", "true")
	c.fails("nothing to change", "network set office")
	c.has(c.one("subnet set lan --dns none --dhcp --gateway none --pool 192.0.2.50-192.0.2.200"),
		"dns", "[]", "dhcp", "true", "gateway", "", "pools", "[192.0.2.50-192.0.2.200]")
	c.must("volume create data --size 1 --property a=1 --property b=2")
	c.has(c.one("volume set data --name files --property c=3 --remove-property a"), "name", "files", "properties", "map[b:2 c:3]")
	c.fails("has no property", "volume set files --remove-property a")
	image := c.one("image set debian --name base --private --protected --min-ram 1G --tag new --remove-tag stable --property a/b=c --remove-property os_distro")
	c.has(image, "name", "base", "visibility", "private", "protected", "true", "minimum_ram_mib", "1024", "tags", "[new]")
	if properties := image["properties"].(map[string]any); properties["a/b"] != "c" || properties["os_distro"] != nil {
		t.Errorf("the image has the properties %v", properties)
	}
	if tagged, other := c.names("image list --tag new"), c.names("image list --tag stable"); tagged != "base" || other != "" {
		t.Errorf("the images by tag are %q and %q", tagged, other)
	}
	c.must("port create p --network office")
	c.must("port attach p db")
	c.must("port detach p --wait")
	c.contains(c.must("cluster rotate-gossip-key --no-wait -o json"), "gossip")

	for line, want := range map[string]string{
		"node show n1":                       "Used memory MiB",
		"server show db":                     "a?b, prod",
		"server snapshot db --name db-image": "kilonova snapshot create db db-image",
		"server backup web-1 --name b":       "kilonova backup create --server web-1",
		"server migrate db":                  "kilonova server migrate --live db",
	} {
		c.must("server set db --state active")
		screen, _ := c.atTerminal("n\n", "%s", line)
		c.contains(screen, want)
	}
	c.contains(c.must("node show n1"), `"name": "n1"`)
}

// --project names the destination of an import, and not its source. An import may outlive its token.
func TestCLI_GrammarImportsIntoAProject(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	shop := c.one("project create shop")["id"]
	c.must("import run %s --project shop", ova)
	c.has(c.one("server show shop --project shop"), "project", shop)

	c.must("server create source --image debian --flavor small --no-start --wait")
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(c.dir))
	plan, _, _ := c.run("import", "plan", "openstack://kilonova", "sour*", "--project", "shop")
	c.contains(plan, "source")

	cmd := findCommand(t, newRootCommand(), "import", "run")
	cmd.SetContext(t.Context())
	if err := cmd.ParseFlags([]string{"--project", "shop"}); err != nil {
		t.Fatal(err)
	}
	inside, err := new(cloudFlags).connect(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer inside.Close()
	inside.Provider.SetToken("expired")
	if names, err := serverResource.names(t.Context(), inside); err != nil || fmt.Sprint(names) != "[shop]" {
		t.Errorf("after the token has expired, the servers are %v: %v", names, err)
	}
}
