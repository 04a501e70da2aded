package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/libvirt"
)

const (
	minSANWriteRatio = 0.95
	maxSANGrowth     = 2   // of the time in a pool of ten times the volumes
	maxSnapshotRatio = 1.2 // of the time for a disk of 100 times the size
)

// givenLayers stands in for a SAN pool, because a lab's kernel need not have a device mapper.
type givenLayers map[string]virt.BlockLayers

// OpenBlock implements virt.BlockDevices.
func (all givenLayers) OpenBlock(_ context.Context, path string, _ virt.BlockUse) (virt.BlockLayers, func(), error) {
	return all[path], func() {}, nil
}

// measureSANWrites gives one guest three disks on equal devices: one from virsh, and two from the driver.
func measureSANWrites(ctx context.Context, b *bench) error {
	return b.withSlowDevices(ctx, 4, func(devices slowDevices) error {
		return b.withLabCluster(ctx, 1, nil, func(t *labCluster) error {
			pool := givenLayers{"/raw": {devices[1].path}, "/layers": {devices[2].path, devices[3].path}}
			if err := disk.FormatLayer(devices[2].path, pool["/layers"][1:], slowDeviceBytes/2); err != nil {
				return err
			}
			dir, err := os.MkdirTemp(b.dir, "kn-san")
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			host, id := t.cloud.Nodes[0].Host, uuid.NewString()
			if err := errors.Join(os.Chmod(dir, 0o755), startOnBlocks(ctx, host, dir, id, pool)); err != nil {
				return err
			}
			// The guest has its config drive as vdd.
			if _, err := host.Run(ctx, "virsh", "attach-disk", id, devices[0].path, "vde", "--cache", "none", "--io", "native"); err != nil {
				return err
			}
			console := filepath.Join(dir, "instances", id, "serial.sock")
			if _, _, err := typeOnConsole(ctx, console, "do load until [ -b /dev/vde ]; do sleep 1; done", "DONE load status="); err != nil {
				return err
			}
			writers := []writer{{name: "plain libvirt", device: "/dev/vde"}, {name: "a volume", device: "/dev/vdb", goal: func(deviceKind, writeLoad) float64 { return minSANWriteRatio }},
				{name: "a volume with a snapshot", device: "/dev/vdc"}}
			for i, w := range writers {
				writers[i].ask = func(ctx context.Context, arguments string) (string, error) {
					answer, _, err := typeOnConsole(ctx, console, "do rate /init "+arguments, "RATE ")
					return answer, err
				}
				fill := fmt.Sprintf("do load dd if=/dev/urandom of=%s bs=1M seek=1024 count=%d oflag=direct", w.device, writtenMiB)
				if _, _, err := typeOnConsole(ctx, console, fill, "DONE load status="); err != nil {
					return err
				}
			}
			return b.compareWriters(ctx, devices, writers)
		})
	})
}

// startOnBlocks boots the small guest, which the host's node takes for another cluster's.
func startOnBlocks(ctx context.Context, host *lab.Host, dir, id string, pool givenLayers) error {
	small, err := guest.BuildSmall(ctx, lab.CacheDir(), nil)
	if err != nil {
		return err
	}
	socket, err := host.Path(libvirtSocket)
	if err != nil {
		return err
	}
	d, err := libvirt.New(libvirt.Config{Socket: socket, DataDir: dir, ClusterID: "bench", VirtType: libvirt.QEMU, Blocks: pool, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer d.Close()
	g := virt.Guest{
		Stamp: virt.Stamp{Cluster: "bench", Instance: cluster.InstanceID(id), Generation: 1, Epoch: 1}, DiskEpoch: 1, VCPUs: 1, MemoryMiB: replicaMemoryMiB,
		Root:        virt.RootDisk{Base: small.RootDisk, BaseFormat: "raw", SizeGiB: 1},
		Kernel:      virt.Kernel{Path: small.Kernel, Ramdisk: small.Ramdisk, Cmdline: guest.CommandLine},
		ConfigDrive: map[string][]byte{"openstack/latest/meta_data.json": []byte("{}")},
	}
	for _, path := range []string{"/raw", "/layers"} {
		if pool[path] != nil {
			g.Disks = append(g.Disks, virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: path, Format: string(disk.Raw), Block: true})
		}
	}
	if err = d.Build(ctx, g); err == nil {
		err = d.Start(ctx, g.Stamp.Instance)
	}
	ctx, cancel := context.WithTimeout(ctx, bootTimeout)
	defer cancel()
	for log := []byte(nil); err == nil && !strings.Contains(string(log), "READY"); err = sleep(ctx, time.Second) {
		log, _ = os.ReadFile(filepath.Join(dir, "instances", id, "console.log")) // It appears later.
	}
	return err
}

var sanTimes = regexp.MustCompile(`(?m)^BenchmarkCreate/(\S+?)(?:-\d+)?\s.*?(\S+) ms/op\s+(\S+) own-ms/op`)

// measureSANMetadata runs the benchmark of the node's package, which has real LVM on a loop device.
func measureSANMetadata(ctx context.Context, b *bench) error {
	if b.close(); os.Geteuid() != 0 {
		b.note("skipped: loop devices need root")
		return nil
	}
	out, err := output(ctx, "go", "test", "./node/sanpools", "-run", "^$", "-bench", "Create", "-benchtime", "3x", "-timeout", "0", "-count", strconv.Itoa(b.runs))
	if err != nil {
		return err
	}
	whole, own := map[string][]float64{}, map[string][]float64{}
	for _, m := range sanTimes.FindAllStringSubmatch(out, -1) {
		all, _ := strconv.ParseFloat(m[2], 64)
		part, _ := strconv.ParseFloat(m[3], 64)
		if whole[m[1]], own[m[1]] = append(whole[m[1]], all), append(own[m[1]], part); len(whole[m[1]]) == b.runs {
			b.add(figure{Name: strings.NewReplacer("_", " ", "/", ", ").Replace(m[1]), Unit: "ms", Values: whole[m[1]]})
		}
	}
	if len(whole) != 6 {
		return fmt.Errorf("the benchmark printed %s", out)
	}
	ratio := func(name string, of map[string][]float64, a, b string, limit float64) figure {
		return figure{Name: name, Unit: "times", Values: []float64{median(of[a]) / median(of[b])}, Limit: limit}
	}
	b.add(
		ratio("a volume among 500 and among 50, without LVM's time", own, "among_500/volume", "among_50/volume", maxSANGrowth),
		ratio("a snapshot among 500 and among 50, without LVM's time", own, "among_500/snapshot_of_1_GiB", "among_50/snapshot_of_1_GiB", maxSANGrowth),
		ratio("a snapshot of 100 GiB and of 1 GiB", whole, "among_50/snapshot_of_100_GiB", "among_50/snapshot_of_1_GiB", maxSnapshotRatio),
	)
	return nil
}
