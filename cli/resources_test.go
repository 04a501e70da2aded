package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/catalog"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/internal/testenv"
)

// list calls a command with --output json, and decodes its array.
func (c *cli) list(line string, args ...any) []map[string]any {
	c.t.Helper()
	var v []map[string]any
	if err := json.Unmarshal([]byte(c.must(line+" -o json", args...)), &v); err != nil {
		c.t.Fatalf("kilonova %s: %v", line, err)
	}
	return v
}

// has checks keys of an object, which are given with their values in pairs.
func (c *cli) has(object map[string]any, want ...any) {
	c.t.Helper()
	for pair := range slices.Chunk(want, 2) {
		if got := object[pair[0].(string)]; fmt.Sprint(got) != fmt.Sprint(pair[1]) {
			c.t.Errorf("%s is %v instead of %v in %v", pair[0], got, pair[1], object)
		}
	}
}

// A user attaches a volume, grows it, copies it through a snapshot, and boots servers from volumes.
func TestCLI_VolumesThroughTheirLife(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	web := c.one("server create web --image debian --flavor small --wait")
	c.contains(c.notes("volume create usable --size 1")+c.notes("volume create nowhere --size 1 --type shared"),
		"Created volume usable.\nWarning: no node has storage for the type shared")
	c.must("volume delete usable nowhere")
	c.has(c.one("volume create data --size 1 --wait"), "status", "available")
	c.fails("is not attached", "volume detach data")
	c.has(c.one("volume attach data web --wait"), "server", web["id"], "device", "/dev/vdb")
	c.must("volume extend data --size 2 --wait")
	c.has(c.one("volume show data"), "status", "in-use", "size_gib", 2)
	c.fails("extend volume data", "volume extend data --size 1")
	c.has(c.one("volume snapshot create before --volume data --wait"), "status", "available")
	c.has(c.one("volume create copy --snapshot before --wait"), "status", "available", "size_gib", 2)
	c.must("volume detach data --wait")
	c.has(c.one("volume show data"), "status", "available")
	c.must("volume snapshot delete before")
	waitUntil(t, "the snapshot is gone", func() bool { return c.names("volume snapshot list") == "" })

	root := c.one("volume create root --size 1 --image debian --wait")
	c.has(c.one("server create old --volume root --flavor small --wait"), "status", "ACTIVE", "image", "", "volumes", []any{root["id"]})
	made := c.one("server create new --image debian --boot-from-volume 3 --delete-volume --flavor small --wait")
	c.has(c.one("volume show %s", made["volumes"].([]any)[0]), "size_gib", 3)
	c.must("server delete old new --wait")
	waitUntil(t, "only the named volumes are left", func() bool { return len(c.list("volume list")) == 3 })
	c.fails("needs --boot-from-volume", "server create x --image debian --flavor small --volume-type shared")
	c.fails("none of the others", "server create x --image debian --volume root --flavor small")
}

// A user changes a server and its ports, and asks what happened to it and why it is where it is.
func TestCLI_ServerSetPortsHistoryAndWhy(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	group := c.one("security-group create front")
	c.has(c.one("port create a --network lan --ip 192.0.2.150 --security-group front"), "addresses", "[192.0.2.150]", "security_groups", []any{group["id"]})
	c.has(c.one("port set a --allowed-address 192.0.2.199 --security-group none"), "allowed_addresses", "[192.0.2.199]", "security_groups", "[]")
	c.has(c.one("server create web --image debian --flavor small --port a --property old=1 --wait"), "addresses", "[lan=192.0.2.150]")
	c.has(c.one("server set web --name shop --description till --property k=v --remove-property old --add-security-group front"),
		"name", "shop", "description", "till", "properties", "map[k:v]", "security_groups", "[front]")
	c.fails("nothing to change", "server set shop")
	c.must("port create b --network lan")
	c.must("port attach b shop")
	waitUntil(t, "the port is attached", func() bool { return c.one("port show b")["status"] == "ACTIVE" })
	c.must("port detach b")
	waitUntil(t, "the port is detached", func() bool { return c.names("port list --server shop") == "a" })
	c.must("port delete b")

	c.must("server stop shop --wait")
	history := c.list("server history shop")
	c.has(history[0], "action", "server.create", "result", "succeeded", "user", "admin")
	c.has(history[len(history)-1], "sentence", "Server shop has stopped.", "cause", "a request of admin")
	if why := c.must("server why shop"); !strings.Contains(why, "the scheduler chose n1") || !strings.Contains(why, "free memory") {
		t.Errorf("server why:\n%s", why)
	}
	c.must("flavor create huge --ram 512 --disk 9999999")
	c.fails("is in ERROR", "server create big --image debian --flavor huge --wait")
	if why := c.must("server why big"); !strings.Contains(why, "1 excluded: not enough free") || !strings.Contains(why, "n1 short of") {
		t.Errorf("server why:\n%s", why)
	}
	history = c.list("server history big")
	c.has(history[len(history)-1], "result", "failed")
	c.must("server delete big --yes --wait")
	c.has(c.list("server history big")[0], "action", "server.create")
	c.fails("still in use", "server evacuate shop")
	c.has(c.one("server set shop --state error"), "status", "ERROR")
}

// An administrator sets up a project for a user, who can then work in it within its quota, and nothing more.
func TestCLI_ProjectsUsersRolesAndQuotas(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	shop := c.one("project create shop --description sales")
	c.fails("give --password-file", "user create alice")
	c.fails("exactly one line", "user create alice --password-file %s", writeTemp(t, "two", "a\nb\n"))
	c.has(c.one("user create alice --project shop --password-file %s", writeTemp(t, "one", "\ufeffShop 2026\r\n\r\n")), "default_project", shop["id"])
	c.must("role add reader --user alice --project admin")
	if got := c.list("role assignments --user alice"); len(got) != 2 {
		t.Errorf("the assignments are %v", got)
	}
	c.must("role remove reader --user alice --project admin")
	c.has(c.list("role assignments --project shop")[0], "user", "alice", "role", "member", "project", "shop")
	c.must("quota set shop --volumes 1 --cores -1 --routers 3")

	asAlice := func(do func()) {
		for k, v := range map[string]string{"OS_AUTH_URL": c.url, "OS_USERNAME": "alice", "OS_PASSWORD": "Shop 2026", "OS_PROJECT_NAME": "shop", "OS_CACERT": filepath.Join(c.dir, "ca.pem")} {
			t.Setenv(k, v)
			defer t.Setenv(k, "")
		}
		do()
	}
	quotas := func(line string) string { return strings.Join(strings.Fields(c.must("%s", line)), " ") }
	asAlice(func() {
		c.must("volume create one --size 1")
		c.fails("create volume two", "volume create two --size 1")
		for _, want := range []string{"cores 0 unlimited", "volumes 1 1 ", "routers 0 3 "} {
			if got := quotas("quota show"); !strings.Contains(got, want) {
				t.Errorf("no %q in %s", want, got)
			}
		}
		c.fails("list users", "user list")
		c.must("node list") // On the node, a member's variables do not replace the socket.
		lookForNodeIn(t, t.TempDir())
		c.fails("use an administrator's credentials", "node list")
		t.Setenv("KILONOVA_DATA_DIR", c.dir)
	})
	if got := quotas("quota reset shop"); strings.Contains(got, "volumes 1 1 ") || strings.Contains(got, "routers 0 3 ") || strings.Contains(got, "cores 0 unlimited") {
		t.Errorf("after the reset: %s", got)
	}
	c.has(c.one("user set alice --disable --email alice@example.org"), "enabled", false, "email", "alice@example.org")
	asAlice(func() { c.fails("log in", "volume list") })
	c.must("user delete alice")
	c.has(c.one("project set shop --name store"), "name", "store", "description", "sales")
	c.fails("delete project store", "project delete store") // It still owns a volume.
}

// An administrator fills a new cluster from the catalog, whose URLs the test replaces with its own.
func TestCLI_CatalogFillsANewCluster(t *testing.T) {
	c := startNode(t)
	file := disk(t)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) }))
	defer web.Close()
	defer func() { loadCatalog = catalog.Load }()
	loadCatalog = func() catalog.Catalog {
		all := catalog.Load()
		for i := range all.Images {
			all.Images[i].URL, all.Images[i].DiskFormat = web.URL, "raw"
		}
		return all
	}
	if out := c.must("image catalog"); !strings.Contains(out, "debian-12") {
		t.Errorf("the catalog is:\n%s", out)
	}
	c.fails("choose one of debian-13, ", "image create --catalog nope")
	image := c.one("image create --catalog debian-12")
	c.has(image, "name", "debian-12", "status", "active", "minimum_disk_gib", 3)
	c.has(image["properties"].(map[string]any), "os_distro", "debian", "os_admin_user", "debian")
	c.must("flavor create small --ram 77")
	made := c.list("flavor create-defaults")
	c.has(made[0], "name", "tiny", "ram_mib", 512, "public", true)
	c.has(made[1], "name", "small", "ram_mib", 77)
}

// Names are anybody's. No output may pass their control characters to the terminal.
func TestTerminal_ControlCharactersStayText(t *testing.T) {
	const name = "a\x1b]0;x\a\u009b2J\u202e\r\nb"
	var out strings.Builder
	printLine(&out, "server %s", name)
	printRow(&out, name)
	(&client.Cloud{Notes: &out}).Note("%s", name)
	_, _ = terminal.NewProgress(&out, name, 1).Write([]byte{0})
	var encoded strings.Builder
	var back string
	if err := printJSON(&encoded, name); err != nil || json.Unmarshal([]byte(encoded.String()), &back) != nil || back != name {
		t.Errorf("the JSON is %q, %v", encoded.String(), err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()+encoded.String()), "\n")
	if len(lines) != 5 || slices.ContainsFunc(lines, func(line string) bool { return strings.ContainsFunc(line, terminal.IsControl) }) {
		t.Errorf("the output is %q", lines)
	}
	if got := withoutEscapes("[\x1b[0;32m OK \x1b[0m]\r\n\x1b]52;x\a\n"); got != "[ OK ]\n ]52;x \n" {
		t.Errorf("the console log is %q", got)
	}
}
