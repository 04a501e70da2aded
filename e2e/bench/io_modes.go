package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// modeDisk is a qcow2 overlay that a guest gets for one measurement.
type modeDisk struct {
	host       *lab.Host
	dir, guest string
	mode       string // QEMU's name of the I/O mode
	full       bool   // the area that the guest writes is allocated
}

// measureIOModes compares a guest's writes with io_uring and with native AIO, to files in --dir.
func measureIOModes(ctx context.Context, b *bench) error {
	return b.withLabCluster(ctx, 1, nil, func(t *labCluster) error {
		dir, err := os.MkdirTemp(b.dir, "kn-io")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		d := modeDisk{host: t.cloud.Nodes[0].Host, dir: dir, guest: uuid.NewString()}
		if err := errors.Join(os.Chmod(dir, 0o755), startOnBlocks(ctx, d.host, dir, d.guest, nil)); err != nil {
			return err
		}
		for _, d.full = range []bool{false, true} {
			for _, load := range []writeLoad{{"synced", 4, 1}, {"synced", 4, deepQueue}, {"unsynced", 4, deepQueue}} {
				if err := b.watched(func() ([]figure, error) { return d.compare(ctx, load, b.runs) }); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (d modeDisk) compare(ctx context.Context, load writeLoad, runs int) ([]figure, error) {
	name := fmt.Sprintf("%s disk, %s, ", map[bool]string{false: "thin", true: "full"}[d.full], load)
	native, ratio := figure{Name: name + "native AIO", Unit: "a second"}, figure{Name: name + "io_uring relative to that", Unit: "times"}
	for run := range runs {
		var rates [2]float64
		for turn := range rates {
			i := (run + turn) % 2 // Neither is always first.
			d.mode = []string{"native", "io_uring"}[i]
			var err error
			if rates[i], err = (writer{name: d.mode, device: "/dev/vdc", ask: d.ask}).rate(ctx, load); err != nil {
				return nil, err
			}
		}
		native.Values, ratio.Values = append(native.Values, rates[0]), append(ratio.Values, rates[1]/rates[0])
	}
	return []figure{native, ratio}, nil
}

// ask attaches a new disk, runs the guest's program, and detaches the disk.
func (d modeDisk) ask(ctx context.Context, arguments string) (string, error) {
	script := `cd "$0"; rm -f disk; truncate -s 2G base; qemu-img create -q -f qcow2 -o extended_l2=on,cluster_size=128k -b "$0/base" -F raw disk; `
	if d.full {
		script += fmt.Sprintf(`qemu-io -c "write 1G %dM" disk; `, writtenMiB)
	}
	script += `virsh attach-disk "$1" "$0/disk" vdc --subdriver qcow2 --cache none --io "$2"`
	if _, err := d.host.Run(ctx, "sh", "-ec", script, d.dir, d.guest, d.mode); err != nil {
		return "", err
	}
	console := filepath.Join(d.dir, "instances", d.guest, "serial.sock")
	if _, _, err := typeOnConsole(ctx, console, "do load until [ -b /dev/vdc ]; do usleep 100000; done", "DONE load status="); err != nil {
		return "", err
	}
	answer, _, err := typeOnConsole(ctx, console, "do rate /init "+arguments, "RATE ")
	if err == nil {
		_, err = d.host.Run(ctx, "sh", "-ec", `virsh detach-disk "$0" vdc; while virsh domblklist "$0" | grep -q vdc; do sleep 0.2; done`, d.guest)
	}
	return answer, err
}
