package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A project with a router, a load balancer and two servers moves between two clusters. A run that fails in the
// copy leaves nothing live here, and the next one continues, but copies again what a server may have written.
func TestImportProject_MovesWithItsIDs(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	c := startSites(t)
	for _, site := range []string{"first", "second"} {
		c.must("network create public --physical lan --vlan 9 --external --os-cloud %s", site)
		c.must("subnet create public --network public --range 203.0.113.0/24 --no-dhcp --os-cloud %s", site)
	}
	c.must("keypair create me --os-cloud first --public-key %s", writeTemp(t, "key.pub", testPublicKey))
	content := make([]byte, 40<<20)
	copy(content[39<<20:], "the data")
	for _, line := range []string{
		"image create own --disk-format raw --file " + writeTemp(t, "own.raw", string(content)),
		"network create inside", "subnet create inside --network inside --range 10.0.0.0/24",
		"router create edge --external-gateway public", "router add-subnet edge inside", "security-group create front",
		"server create app --image own --flavor small --network inside --security-group front --key-name me --property role=app --wait",
		"volume create data --image own --size 1 --wait", "volume attach data app --wait", "volume create spare --size 1 --wait",
		"floating-ip create public --server app", "load-balancer create front --subnet inside --port 80 --member app --url-path /",
		"server stop web --wait", "network create back", "subnet create back --network back --range 10.0.1.0/24",
	} {
		c.must("%s --project shop --os-cloud first", line)
	}
	c.must("router create shared --os-cloud first")
	back := attributes{"subnet_id": c.one("subnet show back --project shop --os-cloud first")["id"]}
	c.send("first", neutron, "PUT", fmt.Sprint("routers/", c.one("router show shared --os-cloud first")["id"], "/add_router_interface"), back)
	appPath := fmt.Sprint("servers/", c.one("server show app --project shop --os-cloud first")["id"])
	c.send("first", nova, "POST", appPath+"/action", attributes{"lock": attributes{"locked_reason": "precious"}})
	describe := func(site string) (text string) {
		for _, line := range []string{
			"server list -c id,name,addresses,flavor", "subnet list --filter name=inside -c id,name", "router list -c id,name", "floating-ip list",
			"load-balancer list -c id,name,address", "security-group rule list", "volume list --filter name=data -c id,name,status", "image list --filter name=own -c id,status",
		} {
			text += c.must("%s -o csv --sort id --project shop --os-cloud %s", line, site)
		}
		return text
	}
	before := describe("first")

	const move = "import project openstack://first shop --os-cloud second"
	plan := c.must(move + " --dry-run")
	if strings.Contains(plan, "Nova's default") {
		t.Errorf("servers of Kilonova change their machine type:\n%s", plan)
	}
	c.contains(plan, "servers: 2", "volumes, with root disks: 4", "router edge, server app", "web stays off", "key pair me is not created",
		"network back loses its router", "locked at the source")
	c.fails("give --shutdown", move+" --yes")
	c.fails("give --yes", move+" --shutdown")
	c.fails("is not the ID", move+" --skip nothing")
	c.fails("has refusals", "import project openstack://first shop --os-cloud first --dry-run")
	if got := c.names("project list --os-cloud second"); strings.Contains(got, "shop") {
		t.Fatalf("a plan has created the projects %s", got)
	}

	path := os.Getenv("PATH")
	broken := t.TempDir() // The command finds a reader of disks that fails, and the nodes their other programs.
	if err := os.WriteFile(filepath.Join(broken, "qemu-nbd"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", broken+":"+path)
	c.fails("is not complete", move+" --shutdown --yes --temp-dir %s", t.TempDir())
	t.Setenv("PATH", path)
	if got := c.must("server list --project shop --os-cloud second -o json") + c.must("floating-ip list --project shop --os-cloud second"); strings.Contains(got, "10.0.0.") {
		t.Errorf("after a failed copy, this is live: %s", got)
	}
	for begin := time.Now(); time.Since(begin) < time.Minute; time.Sleep(50 * time.Millisecond) { // A snapshot may outlast the failed run.
		if !strings.Contains(fmt.Sprint(c.send("first", nova, "GET", "servers/detail?all_tenants=1", nil)), "task_state:image_") {
			break
		}
	}
	c.must("server start app web --wait --project shop --os-cloud first")
	c.fails("server app, server web; give --shutdown", move+" --yes")
	c.must("server stop app web --wait --project shop --os-cloud first")

	// When the last disk is being sent, a server that does not stay attaches the detached volume.
	c.must("server create visitor --project shop --image debian --flavor small --network lan --wait --os-cloud first")
	visitor := fmt.Sprint(c.one("server show visitor --project shop --os-cloud first")["id"])
	root := newRootCommand()
	root.SetArgs(strings.Fields(move + " --yes --skip " + visitor + " --temp-dir " + t.TempDir()))
	root.SetOut(io.Discard)
	root.SetErr(lineHook(func(line string) {
		if strings.Contains(line, "(4 of 4)") {
			c.must("volume attach spare visitor --wait --project shop --os-cloud first")
			c.must("volume detach spare visitor --wait --project shop --os-cloud first")
		}
	}))
	if err := execute(t.Context(), root); err == nil || !strings.Contains(err.Error(), "has changed at the source") {
		t.Fatalf("a move whose volume was attached meanwhile ends with %v", err)
	}
	c.must("server delete visitor --wait --project shop --os-cloud first")
	c.must("server start web --wait --project shop --os-cloud first")
	c.must("server stop web --wait --project shop --os-cloud first")
	_, notes, err := c.run(strings.Fields(move + " --yes --temp-dir " + t.TempDir())...)
	if err != nil {
		t.Fatalf("%v\n%s", err, notes)
	}
	if c.contains(notes, "has moved", "Replacing volume web", "Replacing volume spare"); strings.Count(notes, "Copying volume") != 2 {
		t.Errorf("unchanged disks were copied again:\n%s", notes)
	}
	if after := describe("second"); after != before {
		t.Errorf("the project was\n%s\nand is\n%s", before, after)
	}
	app := c.one("server show app --project shop --os-cloud second")
	c.has(app, "status", "ACTIVE", "key", "me", "image", "own")
	c.has(c.one("server show web --project shop --os-cloud second"), "status", "SHUTOFF")
	c.contains(fmt.Sprint(c.send("first", nova, "GET", appPath, nil)), "status:SHUTOFF", "locked:true", "Moved to Kilonova cluster ", " while it ran; it was locked before: precious")
	c.contains(fmt.Sprint(c.send("second", nova, "GET", appPath, nil)), "locked_reason:precious")
	c.contains(fmt.Sprint(c.send("second", nova, "GET", "servers?all_tenants=1&locked_by=admin", nil)), "name:app")
	router := fmt.Sprint("routers/", c.one("router show edge --project shop --os-cloud first")["id"])
	c.contains(fmt.Sprint(c.send("first", neutron, "GET", router, nil)), "admin_state_up:false")
	c.contains(fmt.Sprint(c.send("second", neutron, "GET", router, nil)), "admin_state_up:true", "203.0.113.")
	c.holds("data --project shop --os-cloud second", "the data")
	if got := c.names("image list --project shop --os-cloud first"); strings.Contains(got, "kilonova-import-") {
		t.Errorf("the source has the images %s", got)
	}

	c.must("volume delete spare --wait --project shop --os-cloud second")
	c.must(move + " --yes")
	if got := c.names("volume list --project shop --os-cloud second"); strings.Contains(got, "spare") {
		t.Errorf("a repetition has brought back a deleted volume: %s", got)
	}
}

// lineHook is told what a command prints.
type lineHook func(string)

func (h lineHook) Write(line []byte) (int, error) {
	h(string(line))
	return len(line), nil
}
