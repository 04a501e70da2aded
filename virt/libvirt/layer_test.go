package libvirt

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/e2e/smallguest"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const layeredBytes = 32 * mib

// loopVolumes is a pool of loop devices. No layer is at the path of its volume.
type loopVolumes map[string]virt.BlockLayers

func (all loopVolumes) OpenBlock(_ context.Context, path string, _ virt.BlockUse) (virt.BlockLayers, func(), error) {
	if all[path] == nil {
		return nil, nil, fmt.Errorf("%s is no volume", path)
	}
	return slices.Clone(all[path]), func() {}, nil
}

func (all loopVolumes) drop(_ context.Context, l virt.Layer) error {
	for path, layers := range all {
		all[path] = slices.DeleteFunc(layers, func(layer string) bool { return layer == l.Path })
	}
	return nil
}

// layerBench is a guest that runs checkingWriter on two volumes of a pool.
type layerBench struct {
	moveBench
	pool loopVolumes
	a, b virt.Disk
}

func loopDevice(t *testing.T, bytes int64) string {
	file := filepath.Join(t.TempDir(), "device")
	run(t, "truncate", "--size", fmt.Sprint(bytes), file)
	out, err := exec.Command("losetup", "--find", "--show", file).Output()
	if err != nil {
		t.Fatal(err)
	}
	device := strings.TrimSpace(string(out))
	t.Cleanup(func() { run(t, "losetup", "--detach", device) })
	return device
}

func newLayerBench(t *testing.T) *layerBench {
	needQEMU(t)
	small, err := smallguest.Build(t)
	if err != nil {
		t.Fatal(err)
	}
	b := &layerBench{pool: loopVolumes{}}
	for i, d := range []*virt.Disk{&b.a, &b.b} {
		*d = virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: fmt.Sprint("/dev/kilonova/array/", i), Format: "raw", Block: true}
		b.pool[d.Path] = virt.BlockLayers{loopDevice(t, layeredBytes)}
	}
	b.bench = newBenchOn(t, libvirtd(t), func(g *virt.Guest) {
		g.MemoryMiB, g.Root = 128, virt.RootDisk{Base: small.RootDisk, BaseFormat: "raw", SizeGiB: 1}
		g.Kernel = virt.Kernel{Path: small.Kernel, Ramdisk: small.Ramdisk, Cmdline: smallguest.CommandLine}
		g.Disks = []virt.Disk{b.a, b.b}
		g.ConfigDrive = map[string][]byte{"openstack/latest/meta_data.json": []byte("{}"), "openstack/latest/user_data": []byte(checkingWriter)}
	})
	b.config.Blocks = b.pool
	b.reopenDriver()
	b.must("start", b.driver.Start(b.ctx, b.id))
	b.writes()
	return b
}

func (b *layerBench) reopenDriver() {
	b.must("close", b.driver.Close())
	b.driver = b.rig.open(b.T)
}

// addLayer puts an empty layer on a volume, which its guest does not know of.
func (b *layerBench) addLayer(d virt.Disk) virt.Layer {
	under, device := b.pool[d.Path], loopDevice(b.T, disk.LayerBytes(2*layeredBytes))
	b.must("format", disk.FormatLayer(device, under, layeredBytes))
	b.pool[d.Path] = slices.Concat([]string{device}, under)
	return virt.Layer{Disk: d.ID, Path: device, Parent: under[0]}
}

func (b *layerBench) snapshot(disks ...virt.Disk) (layers []virt.Layer) {
	b.Helper()
	for _, d := range disks {
		layers = append(layers, b.addLayer(d))
	}
	open, err := b.driver.OpenBackup(b.ctx, b.id, virt.BackupRequest{Snapshot: true, Layers: layers, Checkpoints: len(layers)})
	b.must("snapshot", err)
	b.must("close", open.Close())
	b.hasLayers()
	return layers
}

// hasLayers checks that the guest has the pool's layers open, and has lost no write.
func (b *layerBench) hasLayers() {
	b.Helper()
	for _, d := range []virt.Disk{b.a, b.b} {
		if _, have, err := b.driver.liveLayers(b.ctx, b.dom(), d.ID); err != nil || !slices.Equal(have, b.pool[d.Path]) {
			b.Fatalf("the guest has the layers %v, want %v: %v", have, b.pool[d.Path], err)
		}
	}
	b.writes()
}

// backedUp returns the first sector, which the guest writes once after each boot.
func (b *layerBench) backedUp(d virt.Disk) []byte {
	b.Helper()
	open, err := b.driver.OpenBackup(b.ctx, b.id, virt.BackupRequest{Disks: []virt.BackupDisk{{ID: d.ID}}})
	b.must("back up", err)
	defer open.Close()
	first := make([]byte, 512)
	_, err = open.Disks[0].ReadAt(first, 0)
	if b.must("read", err); len(open.Disks[0].Data) == 0 || open.Disks[0].Data[0].Offset != 0 {
		b.Errorf("the backup would skip the first sector: %v", open.Disks[0].Data)
	}
	return first
}

func (b *layerBench) sum(device string) []byte {
	f, err := os.Open(device)
	b.must("open", err)
	defer f.Close()
	run(b.T, "blockdev", "--flushbufs", device)
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	b.must("read", err)
	return sum.Sum(nil)
}

// A guest that checks its writes gets layers and loses them: running, with its memory saved, and off.
func TestQEMU_LayersChangeUnderAGuest(t *testing.T) {
	b := newLayerBench(t)
	first, lower := b.backedUp(b.a), b.snapshot(b.a, b.b)
	frozen := b.sum(lower[0].Parent)
	upper := b.snapshot(b.a)[0]
	b.must("ignore discards", b.driver.ignoreDiscards(b.ctx, b.dom(), b.a.ID))
	if !bytes.Equal(frozen, b.sum(lower[0].Parent)) || !bytes.Equal(first, b.backedUp(b.a)) {
		t.Fatal("the frozen layer has changed, or a backup does not show it")
	}
	top := b.snapshot(b.a)[0]
	b.must("merge a frozen layer", b.driver.MergeLayer(b.ctx, b.id, lower[0], b.pool.drop))
	b.hasLayers()
	b.must("merge the top layer into another", b.driver.MergeLayer(b.ctx, b.id, top, b.pool.drop))
	b.hasLayers()
	b.must("merge a layer that the guest never had", b.driver.MergeLayer(b.ctx, b.id, b.addLayer(b.a), b.pool.drop))
	b.hasLayers()
	upper.Parent = lower[0].Parent
	b.onlyTheCommitResumes(upper)

	b.must("save", b.driver.Save(b.ctx, b.id))
	b.addLayer(b.a)
	b.must("merge", disk.MergeLayer(b.ctx, b.pool[b.b.Path], layeredBytes))
	b.must("drop", b.pool.drop(b.ctx, lower[1]))
	b.must("restore", b.driver.Start(b.ctx, b.id))
	b.hasLayers()
	b.must("extend", b.driver.ResizeDisk(b.ctx, b.id, b.a.ID, 2*layeredBytes))

	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	if size, _, err := disk.Inspect(b.pool[b.a.Path][0]); size != 2*layeredBytes || !bytes.Equal(first, b.backedUp(b.a)) {
		t.Errorf("the stopped guest's disk has other data, or %d bytes: %v", size, err)
	}
	b.must("build", b.driver.Build(b.ctx, b.guest))
	b.addLayer(b.b)
	b.must("start", b.driver.Start(b.ctx, b.id))
	b.hasLayers()
}

// onlyTheCommitResumes has the commit of a top layer fail, and restarts the driver.
func (b *layerBench) onlyTheCommitResumes(l virt.Layer) {
	refusal := errors.New("the cluster has no quorum")
	b.is("merge", b.driver.MergeLayer(b.ctx, b.id, l, func(context.Context, virt.Layer) error { return refusal }), refusal)
	b.reopenDriver()
	b.is("unpause", b.driver.Unpause(b.ctx, b.id), errDiskMoving)
	b.must("end another move", b.driver.EndDiskMove(b.ctx, b.id, true))
	if power, _ := b.driver.power(b.ctx, b.dom()); power != virt.PowerPaused {
		b.Fatalf("the guest's power is %v before the commit", power)
	}
	b.must("end", b.driver.EndMerges(b.ctx, b.pool.drop))
	b.hasLayers()
}
