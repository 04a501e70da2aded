package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
)

// lineCanceller cancels a command after it has written some lines.
type lineCanceller struct {
	lines  int
	cancel func()
}

func (w *lineCanceller) Write(b []byte) (int, error) {
	if w.lines--; w.lines == 0 {
		w.cancel()
	}
	return len(b), nil
}

// interrupt runs a command until it has written some lines of notes.
func (c *cli) interrupt(lines int, line string) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	root := newRootCommand(strings.Fields(line)...)
	root.SetArgs(strings.Fields(line))
	root.SetOut(io.Discard)
	root.SetErr(&lineCanceller{lines, cancel})
	if err := execute(ctx, root); exitCode(err) != exitInterrupted {
		c.t.Fatalf("kilonova %s was not interrupted: %v", line, err)
	}
}

// outcomes runs a command on selected servers, and counts its results.
func (c *cli) outcomes(line string) string {
	c.t.Helper()
	out, _, _ := c.run(strings.Fields(line + " --yes -o json")...)
	var results []selectedResult
	if err := json.Unmarshal([]byte(out), &results); err != nil {
		c.t.Fatalf("kilonova %s printed %q: %v", line, out, err)
	}
	counts := map[string]int{}
	for _, r := range results {
		counts[r.Outcome]++
	}
	return fmt.Sprint(counts)
}

func (c *cli) wantText(got, want string) {
	c.t.Helper()
	if got != want {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

// A change of 200 servers is interrupted and repeated. Exactly the matching ones change.
func TestCLI_SelectionIsInterruptedAndRepeated(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("quota set admin --instances -1 --cores -1 --ram -1")
	c.must("flavor create tiny --ram 16 --vcpus 1 --disk 1")
	const create = "server create %s --count %d --image debian --flavor tiny --network none --wait"
	c.must(create, "web", 200)
	c.must(create, "db", 3)
	for filter, want := range map[string]string{"web": "needs a column", "name=": "needs a column", "colour=red": "no column", "age>soon": "is not a number"} {
		c.fails(want, "server set --filter %s --tag changed --yes", filter)
	}
	c.fails("to change 200 servers, add --yes", "server set --filter name=web-* --tag changed")
	c.fails("either servers or --filter", "server delete db-1 --filter name=web-* --yes")
	c.fails("either --all or --project", "server set --all --project admin --filter name=* --tag changed --yes")
	c.fails("6min or 6months", "server set --filter age<6m --tag changed --yes")
	c.must("server set db-1 --tag backup=test")
	c.wantText(c.outcomes("server set --filter tags=test --tag changed"), "map[]")
	c.wantText(c.names("server list --tag changed"), "")

	const change = "server set --filter name=web-* --filter age<1d --tag changed --property tier=front"
	c.interrupt(50, change+" --yes")
	done := len(strings.Fields(c.names("server list --tag changed")))
	if done < 50 || done > 50+2*changedAtOnce {
		t.Fatalf("%d servers have changed before the interruption", done)
	}
	c.must(change + " --yes")
	c.wantText(c.names("server list --sort name --filter tags=changed --filter properties=tier=front"), c.names("server list --sort name --filter name=web-*"))
	c.wantText(c.names("server list --sort name --filter tags!=changed"), "db-1 db-2 db-3")
	c.wantText(c.outcomes(change), "map[unchanged:200]")
}

// Each command takes a filter, and goes on after a failure.
func TestCLI_CommandsSelectServers(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("backup target add nas --dir %s", t.TempDir())
	c.must("flavor create large --ram 1024 --vcpus 2 --disk 1")
	c.must("image set debian --property hw_qemu_guest_agent=yes")
	c.must("server create web --count 2 --image debian --flavor small --network lan --wait")
	for _, step := range [][2]string{
		{"snapshot create --filter name=web-1 first", "map[done:1]"},
		{"snapshot create --filter name=web-* first", "map[done:1 unchanged:1]"},
		{"backup create --filter name=web-*", "map[done:2]"},
		{"server set --filter name=web-* --limit disk_write_iops_sec=500", "map[done:2]"},
		{"server resize --filter name=web-1 --flavor large", "map[done:1]"},
		{"server resize --filter vcpus>1 --flavor large", "map[unchanged:1]"},
		{"server migrate --filter name=* --host n1", "map[unchanged:2]"},
		{"server delete --filter age>1d", "map[]"},
	} {
		c.wantText(c.outcomes(step[0]), step[1])
	}
	if out := c.must("server exec --filter name=web-2 --yes -- echo hello"); out != "web-2: hello\n" {
		t.Errorf("exec printed %q", out)
	}

	c.wantText(fmt.Sprint(c.one("server set web-2 --limit disk_write_iops_sec=off --limit disk_read_bytes_sec=1M")["limits"]), "map[disk_read_bytes_sec:1048576]")
	c.fails("is unknown", "server set web-2 --limit cpu_quota=1000")
	c.fails("cannot be combined", "server set web-2 --limit disk_total_bytes_sec=1M")
	c.fails("--limit disk_write_iops_sec=NUMBER", "server set web-2 --property quota:disk_write_iops_sec=5")

	c.must("server confirm web-1 --wait")
	c.must("server lock web-1")
	c.wantText(c.outcomes("server delete --filter name=web-* --wait"), "map[done:1 failed:1]")
	c.wantText(c.names("server list"), "web-1")

	c.must("backup schedule create nightly --all-projects --schedule 02:30 --keep-last 2")
	c.must("backup schedule create nightly --server web-1 --schedule 03:30 --keep-last 2 --os-cloud kilonova")
	c.fails("Use an ID", "backup schedule delete nightly --os-cloud kilonova")
	for word, want := range map[string]string{"restart": "reboot?", "logs": "console-log?", "move": "migrate,"} {
		c.fails("did you mean "+want, "server %s", word)
	}
}

// A purge leaves a locked server with what it needs, and then the recycle bin's. It is interrupted, and
// at last removes the project and nothing else.
func TestCLI_PurgesAProject(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("backup target add nas --dir %s", t.TempDir())
	c.must("network create outside --physical lan --vlan 7 --external")
	c.must("subnet create outside --network outside --range 198.51.100.0/24 --no-dhcp")
	c.must("server create other --image debian --flavor small --network lan --wait")
	c.must("project create sandbox")
	for _, line := range []string{
		"network create inside", "subnet create inside --network inside --range 10.0.0.0/24", "router create edge --external-gateway outside",
		"router add-subnet edge inside", "server create web --count 2 --image debian --flavor small --network inside --wait",
		"floating-ip create outside --server web-1", "volume create data --size 1 --wait", "volume attach data web-1 --wait",
		"volume create spare --size 1 --wait", "volume snapshot create early --volume spare --wait", "port create spare --network lan",
		"load-balancer create front --subnet inside --port 80 --member web-2", "snapshot create web-2 early", "backup create --server web-2",
		"template create web-2 golden --wait", "server lock web-1",
	} {
		c.must("%s --project sandbox", line)
	}
	c.fails("logged in to it", "project delete admin --purge --yes")
	c.fails("add --yes", "project delete sandbox --purge")
	c.wantText(c.names("server list --project sandbox --sort name"), "web-1 web-2")
	c.wantText(c.names("snapshot list --all"), "early")

	c.fails("still has", "project delete sandbox --purge --yes")
	for list, want := range map[string]string{"server": "web-1", "volume": "data", "router": "edge", "load-balancer": "", "backup": "", "image": ""} {
		c.wantText(c.names("%s list --project sandbox", list), want)
	}
	c.must("server unlock web-1 --project sandbox")
	c.must("cluster settings --recycle-bin 24h")
	c.fails("still has", "project delete sandbox --purge --yes")
	c.wantText(c.names("volume list --project sandbox"), "data")

	c.interrupt(1, "project delete sandbox --purge --force --yes")
	c.must("project delete sandbox --purge --force --yes")
	for list, want := range map[string]string{"project list": "admin", "server list --all": "other", "network list --sort name": "lan outside", "volume list --all": ""} {
		c.wantText(c.names("%s", list), want)
	}
}

// An image is replaced under its server. The pool then lists both, and the old one's deletion counts
// that server.
func TestCLI_ReplacesAnImage(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("server create old --image debian --flavor small --network lan --wait")
	file := writeTemp(t, "new.raw", strings.Repeat("new data", 1<<18))
	c.fails("add --replace", "image create debian --file %s", file)
	c.fails("image is refused", "image create debian --file %s --disk-format qcow2 --replace", file)
	c.wantText(c.names("image list")+"|"+c.names("image list --hidden"), "debian|")

	made := c.one("image create debian --file %s --replace", file)
	hidden := c.names("image list --hidden")
	if now := c.one("image show debian"); now["id"] != made["id"] || now["visibility"] != "public" || !strings.HasPrefix(hidden, "debian-2") {
		t.Errorf("the image is %v, and the hidden one %q", now, hidden)
	}
	c.wantText(fmt.Sprint(c.one("server show old")["image"]), hidden)
	if out := c.must("pool show local"); !slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool {
		return strings.HasPrefix(strings.Join(strings.Fields(line), " "), "debian image 2.0 MiB admin n1")
	}) {
		t.Errorf("the pool lacks the new image:\n%s", out)
	}
	if _, notes, err := c.run("image", "delete", hidden); err != nil || !strings.Contains(notes, "used by 1 server (old)") {
		t.Errorf("the deletion said %q: %v", notes, err)
	}
}

// Servers get names once there is a zone. Two want the same one.
func TestCLI_PublishesNames(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("network create inside")
	c.must("subnet create inside --network inside --range 10.0.0.0/24")
	c.must("network set lan --external")
	const create = "server create %s --image debian --flavor small --network %s --wait"
	first, second := c.one(create, "Web_1", "lan"), c.one(create, "web-1", "lan")
	c.must(create, "private", "inside")
	c.fails("no DNS zone", "floating-ip create lan --dns-name www")
	for _, zone := range []string{"a..b", "192.0.2.1", "under_score.test", ".", strings.Repeat("a.", 70)} {
		c.fails("is not a domain name", "cluster settings --dns-zone %s", zone)
	}
	u, _ := url.Parse(c.url)
	address := net.JoinHostPort(u.Hostname(), "53")
	isOpen := func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	}
	if c.wantText(fmt.Sprint(first["dns_name"]), ""); isOpen() {
		t.Error("the port is open without a zone")
	}

	c.must("cluster settings --dns-zone Cloud.Test.")
	c.fails("one label", "floating-ip create lan --dns-name www.other")
	floating := c.one("floating-ip create lan --dns-name www")
	for id, want := range map[any]string{first["id"]: "web-1.admin.cloud.test", second["id"]: fmt.Sprint(second["id"], ".admin.cloud.test"), "private": ""} {
		c.wantText(fmt.Sprint(c.one("server show %s", id)["dns_name"]), want)
	}
	if !strings.Contains(c.must("cluster export"), "dns_zone: cloud.test") {
		t.Error("the cluster file lacks the zone")
	}
	if os.Geteuid() != 0 {
		t.Skip("port 53 needs root")
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	for label, want := range map[any]any{"www": floating["address"], "web-1": "192.0.2.100", second["id"]: "192.0.2.101", "private": ""} {
		waitUntil(t, fmt.Sprint(label, " resolves to ", want), func() bool {
			got, _ := resolver.LookupHost(t.Context(), fmt.Sprint(label, ".admin.cloud.test."))
			return strings.Join(got, " ") == want
		})
	}
	c.must("cluster settings --dns-zone off")
	waitUntil(t, "the port is closed", func() bool { return !isOpen() })
}
