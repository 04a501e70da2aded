package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// importSources makes two machines in the folder $0. One has a stream-optimized VMDK with 1 GiB of
// data that compresses by half, and the other a sparse disk of 1 TiB.
const importSources = `cd "$0"
head -c 512M /dev/urandom | basenc --base16 -w0 >raw
qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw full.vmdk
qemu-img create -q -f qcow2 sparse.qcow2 1T
for gib in $(seq 0 64 1023); do echo "write -q -P 7 ${gib}G 32M"; done | qemu-io sparse.qcow2 >/dev/null
echo 'virtio0: local:1/full.vmdk' >full.conf
echo 'virtio0: local:1/sparse.qcow2' >sparse.conf
rm raw; sync`

// measureImport imports a disk into a volume, and converts it to a synced raw file, in turns.
func measureImport(ctx context.Context, b *bench) error {
	options := cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "1000"}}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		dir, err := os.MkdirTemp("/var/tmp", "kilonova-import-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		n := t.cloud.Nodes[0]
		if out, err := exec.CommandContext(ctx, "sh", "-ec", importSources, dir).CombinedOutput(); err != nil {
			return fmt.Errorf("make the disks: %w: %s", err, out)
		}
		if _, err := n.Kilonova(ctx, "quota", "set", "admin", "--gigabytes", "-1", "--volumes", "-1", "--instances", "-1"); err != nil {
			return err
		}
		importAs := func(source string, run int) (time.Duration, int64, error) {
			name := fmt.Sprint(source, run)
			cmd := n.KilonovaOutside(ctx, "import", "run", filepath.Join(dir, source+".conf"), "--name", name)
			began := time.Now()
			if out, err := cmd.CombinedOutput(); err != nil {
				return 0, 0, fmt.Errorf("import %s: %w: %s", name, err, out)
			}
			took := time.Since(began)
			_, err := n.Kilonova(ctx, "server", "delete", name, "--wait")
			return took, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss, err
		}
		speed := figure{Name: "import of a VMDK with 1 GiB until the server is active, to qemu-img convert", Unit: "times", Limit: 0.8, AtLeast: true}
		memory := figure{Name: "import of a sparse disk of 1 TiB, the client's memory", Unit: "MiB", Limit: 256}
		for run := range b.runs {
			began := time.Now()
			if err := exec.CommandContext(ctx, "sh", "-ec", `cd "$0"; qemu-img convert -O raw full.vmdk raw; sync raw`, dir).Run(); err != nil {
				return err
			}
			direct := time.Since(began)
			if err := os.Remove(filepath.Join(dir, "raw")); err != nil {
				return err
			}
			took, _, err := importAs("full", run)
			if err != nil {
				return err
			}
			_, kib, err := importAs("sparse", run)
			if err != nil {
				return err
			}
			speed.Values, memory.Values = append(speed.Values, direct.Seconds()/took.Seconds()), append(memory.Values, float64(kib)/1024)
		}
		b.add(speed, memory)
		return nil
	})
}
