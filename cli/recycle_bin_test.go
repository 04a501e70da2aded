package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Without the setting, a deletion is final. With it, a server waits in the bin until it is restored or
// erased, and another may take its name meanwhile.
func TestCLI_RecycleBin(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	const create = "server create web --image debian --flavor small --network lan --wait"
	c.must(create)
	c.must("server delete web --wait")
	if got := c.names("recycle-bin list"); got != "" {
		t.Errorf("without the setting, the bin has %q", got)
	}
	for _, bad := range []string{"-1h", "soon", "9000h"} {
		c.fails("want a duration", "cluster settings --recycle-bin=%s", bad)
	}
	c.must("cluster settings --recycle-bin 24h")
	if got := c.one("cluster settings --placement pack")["recycle_bin"]; got != "24h0m0s" {
		t.Errorf("after another change, the setting is %v", got)
	}

	first := c.one(create)
	c.must("server delete web --wait")
	until, err := time.Parse(time.RFC3339, strings.TrimSpace(c.must("recycle-bin list -c kept_until --no-header")))
	if left := time.Until(until); err != nil || left < 23*time.Hour || left > 24*time.Hour {
		t.Errorf("it is kept until %v: %v", until, err)
	}
	c.refusalsNameTheBin(first)
	second := c.one(create)
	c.must("recycle-bin restore web --wait")
	if s := c.one("server show %s", first["id"]); s["status"] != "ACTIVE" || fmt.Sprint(s["addresses"]) != fmt.Sprint(first["addresses"]) {
		t.Errorf("the restored server is %v", s)
	}
	c.fails("deleted server", "recycle-bin erase web")

	c.must("server lock %s", second["id"])
	c.fails("is locked", "server delete %s --wait", second["id"])
	c.must("server unlock %s", second["id"])
	c.must("server delete %s --wait", second["id"])
	c.must("server lock %s", second["id"])
	c.fails("is locked", "recycle-bin erase web")
	c.must("server unlock %s", second["id"])
	c.must("recycle-bin erase --wait web")
	c.fails("want one of cpu, memory, disk", "server top --by size")
	if got := c.names("server top --by disk"); got != "web" {
		t.Errorf("the running servers are %q", got)
	}
}

// refusalsNameTheBin runs into a server in the recycle bin, which is called web, in several ways.
func (c *cli) refusalsNameTheBin(web map[string]any) {
	c.t.Helper()
	const held = `The server "web" in the recycle bin still holds `
	c.fails(held+"a port. Erase it there: `kilonova recycle-bin erase ", "network delete lan")
	c.refusalEndsWith(fmt.Sprintf("Erase it there: `kilonova recycle-bin erase %s`", web["id"]), "network delete lan")
	c.fails(held+"the address", "subnet delete lan")
	c.fails(`The server "web" is in the recycle bin`, "server reboot %s", web["id"])
	c.must("quota set admin --instances 1")
	c.fails(held+`quota of the project "admin"`, "server create db --image debian --flavor small --network lan")
	c.must("quota set admin --instances 10 --volumes 0")
	c.refusalEndsWith("\nThis may help: kilonova quota set admin --QUOTA LIMIT", "volume create data --size 1")
	if _, _, err := c.run("volume", "create", "data", "--size", "1"); err == nil || strings.Contains(err.Error(), "recycle bin") {
		c.t.Errorf("a server without volumes is blamed for their quota, or there is none: %v", err)
	}
}

// A project that declines the bin erases what it deletes from then on.
func TestCLI_AProjectDeclinesTheRecycleBin(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("cluster settings --recycle-bin 24h")
	for _, step := range [][2]string{{"kept", "true"}, {"erased", "false"}, {"again", "true"}} {
		c.must("project set admin --recycle-bin=%s", step[1])
		c.must("server create %s --image debian --flavor small --network lan --wait", step[0])
		c.must("server delete %s --wait", step[0])
	}
	if got := c.names("recycle-bin list"); strings.Contains(got, "erased") || !strings.Contains(got, "kept") || !strings.Contains(got, "again") {
		t.Errorf("the bin has %q", got)
	}
}
