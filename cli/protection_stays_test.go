package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// A host joins with its token's zone. HA alone brings a replica, and the command line can remove each protection.
func TestCLI_ProtectionComesAndGoesByName(t *testing.T) {
	testenv.Slow(t)
	root, err := os.MkdirTemp("", "kn")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	if err := os.Mkdir(filepath.Join(root, "shared"), 0o755); err != nil {
		t.Fatal(err)
	}
	addresses, c, dir := testenv.Loopback(t), &cli{t: t}, filepath.Join(root, "1")
	startProcess(t, dir, addresses.Address(1), "n1", "init")
	token := strings.TrimSpace(c.must("node token create --zone west --uses 2 --data-dir %s", dir))
	startProcess(t, filepath.Join(root, "2"), addresses.Address(2), "n2", "join", addresses.Address(1), "--token", token)
	startProcess(t, filepath.Join(root, "3"), addresses.Address(3), "n3", "join", addresses.Address(1), "--token", token, "--zone", "nova")
	waitUntil(t, "there are three voters", func() bool { return strings.Count(c.must("node list --data-dir %s", dir), "voter") == 2 })
	lookForNodeIn(t, t.TempDir())
	t.Setenv("OS_CLOUD", "kilonova")
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(dir))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for name, zone := range map[string]string{"n1": "nova", "n2": "west", "n3": "nova"} {
		c.has(c.one("node show %s", name), "zone", zone)
	}
	c.furnish()
	shows := func(command, text string, want bool) {
		t.Helper()
		if got := fmt.Sprint(c.one("%s", command)["properties"]); strings.Contains(got, text) != want {
			t.Errorf("%s gives the properties %s", command, got)
		}
	}
	const create = "server create %s --image debian --flavor small --wait %s"
	c.must(create, "born", "--property kilonova:ha=true")
	c.must(create, "single", "--property kilonova:ha=true --property kilonova:replicas=1")
	c.must(create, "shared", "--property kilonova:ha=true --boot-from-volume 1 --volume-type shared")
	c.must(create, "later", "--tag nightly")
	c.must("server set later --property kilonova:ha=true")
	for name, replicated := range map[string]bool{"born": true, "later": true, "single": false, "shared": false} {
		shows("server show "+name, "kilonova:replicas:2", replicated)
	}

	c.must("backup target add disk --dir %s", t.TempDir())
	c.must("backup schedule create night --tag nightly --keep-last 2")
	c.must("server set later --remove-property kilonova:ha --remove-property kilonova:replicas --remove-tag nightly")
	shows("server show later", "kilonova", false)
	c.has(c.one("server show later"), "tags", "[]")
	c.must("volume create data --size 1 --property kilonova:replicas=2 --wait")
	c.must("volume set data --remove-property kilonova:replicas")
	shows("volume show data", "kilonova", false)
}

func TestCLI_WhatATemplateOrASnapshotNeedsIsNotDeleted(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("server create gold --image debian --flavor small --wait")
	c.must("volume create data --size 1 --wait")
	c.must("volume attach data gold --wait")
	c.must("server power-off gold --wait")
	c.must("snapshot create gold before")
	c.must("template create gold base --wait")
	c.must("volume detach data gold --wait")
	c.fails("kilonova template delete", "image delete base")
	c.fails(`template "base"`, "volume snapshot delete %s", strings.Fields(strings.Split(c.must("volume snapshot list"), "\n")[1])[0])
	c.must("template delete base")
	c.fails(`snapshot "before"`, "volume delete data")
	c.must("snapshot delete gold before")
	c.must("volume delete data")
}
