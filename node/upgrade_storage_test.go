package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// fixturePool is the directory of the fixtures' pool fast. The state has this path, so it cannot be
// a temporary one.
const fixturePool = "/tmp/kilonova-fixture-pool"

// fixtureSite holds the fixtures' pool frail and their backup targets, from version 17 on.
const fixtureSite = "/tmp/kilonova-fixture-site"

// unpackPool puts a fixture's pools and targets in place until the test ends. Other processes wait.
func unpackPool(t *testing.T, version uint32) {
	t.Helper()
	lock, err := os.OpenFile(fixturePool+".lock", os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lock.Close() })
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	remove := func() {
		if err := errors.Join(os.RemoveAll(fixturePool), os.RemoveAll(fixtureSite)); err != nil {
			t.Error(err)
		}
	}
	remove()
	t.Cleanup(remove)
	unpack(t, filepath.Join("testdata", "upgrade", fmt.Sprintf("v%d.pool.tar.gz", version)), fixturePool)
	if version >= 17 {
		unpack(t, filepath.Join("testdata", "upgrade", fmt.Sprintf("v%d.site.tar.gz", version)), fixtureSite)
	}
}

// holdsStorage looks for a kept copy, and reads the snapshot of a template in a pool.
func (f *fixture) holdsStorage() {
	f.t.Helper()
	var runs struct{ Servers []struct{ ID string } }
	f.get("/compute/v2.1/servers?name=runs", &runs)
	var copies clusterapi.DiskCopies
	f.get("/cluster/v1/instances/"+runs.Servers[0].ID+"/copies", &copies)
	if !slices.ContainsFunc(copies.Copies, func(c clusterapi.DiskCopy) bool { return c.ID == "1" && c.Pinned && c.Node == "fixture" }) {
		f.t.Errorf("the copies are %+v", copies)
	}
	f.findsFile(filepath.Join(f.at.cfg.DataDir, "kept-copies", runs.Servers[0].ID, "1", "*-*"), "changed while off")

	var snapshots struct{ Snapshots []struct{ ID string } }
	f.get("/volume/v3/snapshots", &snapshots)
	f.lan.until("the pool is ready", func() bool {
		var res struct {
			Pool struct{ Status string } `json:"storage_pool"`
		}
		f.get("/cluster/v1/storage-pools/fast", &res)
		return res.Pool.Status == "ready"
	})
	var made struct{ Volume struct{ ID, Status string } }
	body := fmt.Appendf(nil, `{"volume":{"size":1,"snapshot_id":%q}}`, snapshots.Snapshots[0].ID)
	if status := f.call(f.at, http.MethodPost, "/volume/v3/volumes", "application/json", body, &made); status != http.StatusAccepted {
		f.t.Fatalf("create a volume from the template's snapshot: %d", status)
	}
	f.lan.until("the volume is created", func() bool {
		f.get("/volume/v3/volumes/"+made.Volume.ID, &made)
		return made.Volume.Status == "available"
	})
	// From version 17 on the snapshot is in the image store, so the volume has no file until it is attached.
	var named struct{ Servers []struct{ ID string } }
	f.get("/compute/v2.1/servers?name=named", &named)
	body = fmt.Appendf(nil, `{"volumeAttachment":{"volumeId":%q}}`, made.Volume.ID)
	if status := f.call(f.at, http.MethodPost, "/compute/v2.1/servers/"+named.Servers[0].ID+"/os-volume_attachments", "application/json", body, nil); status != http.StatusOK {
		f.t.Fatalf("attach the volume: %d", status)
	}
	f.lan.until("the volume is attached", func() bool {
		f.get("/volume/v3/volumes/"+made.Volume.ID, &made)
		return made.Volume.Status == "in-use"
	})
	f.findsFile(filepath.Join(fixturePool, "volumes", made.Volume.ID, "disk"), "kilonova")
}

// findsFile checks that one file matches a pattern, and begins with a text.
func (f *fixture) findsFile(pattern, text string) {
	f.t.Helper()
	found, _ := filepath.Glob(pattern)
	if len(found) != 1 {
		f.t.Fatalf("%s matches %q", pattern, found)
	}
	file, err := os.Open(found[0])
	if err != nil {
		f.t.Fatal(err)
	}
	defer file.Close()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(file, got); err != nil || !bytes.Equal(got, []byte(text)) {
		f.t.Errorf("%s begins with %q (%v), want %q", found[0], got, err, text)
	}
}

// A state of 0.4.0 has a server on a SAN, whose dead host is being fenced.
func TestUpgrade_SnapshotWithASANIsReproduced(t *testing.T) {
	view := reproduceSnapshot(t, "v16.san.snapshot")
	v, ok := view.Volume("boot")
	if !ok || v.Backend().Name() != "array" || !v.Backend().Fences() {
		t.Fatalf("the volume is %+v", v)
	}
	holds := 0
	for n := range view.Nodes() {
		if _, held := view.SANHold("array", "boot", n.ID); held {
			holds++
			if c, _ := view.CephClient("san:array", n.ID); c.Fence.State != cluster.CephFenceRequired {
				t.Errorf("the fence of the volume's holder is %+v", c.Fence)
			}
		}
	}
	if holds != 1 {
		t.Errorf("%d nodes hold the volume", holds)
	}
}
