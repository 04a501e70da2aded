package ha

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// pooled is a guest whose root disk is in the pool fast. That is a file system of its own on each
// host, at a different path.
type pooled struct {
	*harness.Guest
	images string
}

func poolPath(n *cloud.Node) string { return "/run/pool of " + n.Name() }

func (p *pooled) run(n *cloud.Node, argv ...string) string {
	p.T.Helper()
	out, err := n.Host.Run(p.Ctx, argv...)
	p.Must(err)
	return out
}

func (p *pooled) mount(n *cloud.Node) {
	p.run(n, "mount", "--mkdir", "-o", "loop", filepath.Join(p.images, n.Name()), poolPath(n))
}

func bootInPool(t *testing.T, flags ...string) *pooled {
	small, images := harness.BuildSmall(t), t.TempDir()
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	p, home := &pooled{&harness.Guest{Cluster: s}, images}, s.Nodes[0]
	for _, n := range s.Nodes {
		p.run(n, "mkfs.xfs", "-q", "-d", "file,size=8g,name="+filepath.Join(images, n.Name()))
		p.mount(n)
		s.Kilonova(home, "pool", "add", "fast", "--dir", poolPath(n), "--node", n.Name())
	}
	p.Guest = s.BootGuest("pooled", home, append(flags, "--hint", "kilonova:pool=fast")...)
	return p
}

// wantOnlyInPool checks that the guest's host has its disk in the pool, and that no data directory has
// a volume or a copy of one.
func (p *pooled) wantOnlyInPool() {
	p.T.Helper()
	if home := p.Node(p.Refresh().Host); p.run(home, "find", poolPath(home), "-name", "disk") == "" {
		p.T.Errorf("the pool on %s has no disk", home.Name())
	}
	for _, n := range p.Nodes {
		if found := p.run(n, "find", n.Host.DataDir(), "-ignore_readdir_race", "-type", "f", "-regex", `.*/\(volumes\|[a-z]*-copies\)/.*`); found != "" {
			p.T.Errorf("the data directory of %s has %s", n.Name(), found)
		}
	}
}

func (p *pooled) awaitPool(text string) {
	p.T.Helper()
	p.Eventually("the pool shows "+text, time.Minute, func() error {
		out, err := p.Via.Kilonova(p.Ctx, "pool", "show", "fast")
		if err == nil && !strings.Contains(out, text) {
			err = fmt.Errorf("it shows %s", out)
		}
		return err
	})
}

func TestPools_GuestBootsAndMigrates(t *testing.T) {
	t.Parallel()
	p := bootInPool(t)
	before, to := p.Report(), p.Nodes[1]
	p.Action("os-migrateLive", harness.Object{"host": to.Name(), "block_migration": "auto"})
	if p.AwaitMigration(before); p.Refresh().Host != to.Name() {
		t.Fatalf("the guest stayed: %s", p.LastMessage())
	}
	p.wantOnlyInPool()
	p.run(to, "mount", "--mkdir", "--bind", poolPath(to)+"/volumes", "/run/bound")
	for command, want := range map[string]string{"remove fast": "holds volume", "add twice --dir /run/bound --node " + to.Name(): "the pool fast"} {
		if _, err := to.Kilonova(p.Ctx, strings.Fields("pool "+command)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("pool %s: got %v, want %q", command, err, want)
		}
	}
}

// A guest swaps roles with its replica. Its host loses power, and returns without its mount. Then the
// pool's file system fails under the guest, and at last it is unmounted there.
func TestPools_GuestFailsOverToItsReplica(t *testing.T) {
	t.Parallel()
	p := bootInPool(t, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	p.MigratesToReplica()
	watch := p.WatchQEMUs() // A migration has two.
	defer watch.Close()

	dead := p.failOver(harness.ReplicaDeadAfter, func(n *cloud.Node) { p.Must(n.Host.PowerCut()) })
	p.Must(dead.PowerOn(p.Ctx))
	p.Must(dead.WaitReady(p.Ctx))
	p.run(dead, "mkdir", poolPath(dead))
	p.awaitPool("has no file kilonova-cluster")
	p.run(dead, "rmdir", poolPath(dead)) // It fails unless the mount point is still empty.
	p.mount(dead)
	p.awaitPool(" ready\n")

	failed := p.failOver(time.Minute, func(n *cloud.Node) { p.run(n, "xfs_io", "-x", "-c", "shutdown", poolPath(n)) })
	p.awaitPool("input/output error")
	p.Eventually("the failed file system is unmounted", time.Minute, func() error {
		_, err := failed.Host.Run(p.Ctx, "umount", poolPath(failed))
		return err
	})
	p.mount(failed)
	p.awaitPool(" ready\n")

	p.failOver(time.Minute, func(n *cloud.Node) { p.run(n, "umount", "--lazy", poolPath(n)) })
	p.Must(watch.Close())
	p.AwaitReplica("")
	p.wantOnlyInPool()
}

// failOver injects a fault on the guest's host, which it returns. The guest must restart from its
// replica with all that it has written.
func (p *pooled) failOver(wait time.Duration, fault func(*cloud.Node)) *cloud.Node {
	p.T.Helper()
	home, replica := p.Node(p.Refresh().Host), p.AwaitReplica("")
	p.AwaitProtected()
	before, began := p.Report(), time.Now()
	fault(home)
	if p.AwaitFailover(home, wait, began); p.Refresh().Host != replica.Name() {
		p.T.Fatalf("the guest is on %s, and its replica was on %s", p.Host, replica.Name())
	}
	p.Reboots(before)
	return home
}
