package libvirt

import (
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// The file system with a guest's disks is not mounted. Its root disk is not created again from the
// image: neither under its own domain, nor for a failover that expects the disk to be there.
func TestBuild_DoesNotReplaceAMissingDisk(t *testing.T) {
	r := newRig(t, libvirtd(t), "test:///default")
	g := r.guest(t)
	g.Stamp = virt.Stamp{Cluster: testCluster, Instance: cluster.InstanceID(uuid.NewString()), Generation: 1, Epoch: 1}
	if err := r.Driver.Build(t.Context(), g); err != nil {
		t.Fatal(err)
	}
	at, err := r.Driver.(*Driver).store.at(g.Stamp.Instance)
	if err != nil || os.Rename(at.dir, at.dir+".away") != nil {
		t.Fatal("cannot hide the disks", err)
	}
	refused := func() {
		t.Helper()
		if err := r.Driver.Build(t.Context(), g); err == nil || !strings.Contains(err.Error(), "root disk") {
			t.Fatalf("building without the disk: %v", err)
		}
	}
	refused()
	if err := r.Driver.Remove(t.Context(), g.Stamp.Instance); err != nil {
		t.Fatal(err)
	}
	g.KeptDisks = true
	refused()
	if err := os.Rename(at.dir+".away", at.dir); err != nil {
		t.Fatal(err)
	}
	if err := r.Driver.Build(t.Context(), g); err != nil {
		t.Errorf("building with the disk back: %v", err)
	}
}
