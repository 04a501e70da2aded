package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const (
	minMoveSpeed   = 0.9 // of virsh blockcopy
	maxStillMillis = 200

	stillDiskMiB = 1024 // what the disk of the guest holds
	stillFlavor  = 2    // GiB, the size of that disk
)

// movePause is what a node logs of a pivot, from before the pause to after the resume.
var movePause = regexp.MustCompile(`msg="paused guest to switch disk" .*took=(\S+)`)

// measureDiskMove moves the disk of a running guest between two pools, back and forth. Before each move,
// virsh copies the same disk to the same file system. Three nodes make the commit in the pause a real one.
func measureDiskMove(ctx context.Context, b *bench) error {
	shared, err := os.MkdirTemp(b.dir, "kn-shared")
	if err != nil {
		return err
	}
	defer os.RemoveAll(shared)
	if err := os.Chmod(shared, 0o755); err != nil {
		return err
	}
	return b.withLabCluster(ctx, 3, []string{"--shared-dir", shared}, func(t *labCluster) error {
		v, n, x, err := t.createFullServer(ctx)
		if err != nil {
			return err
		}
		dirs := map[string]string{"shared": shared, "local": n.Host.DataDir()}
		return errors.Join(b.diskMoves(n, func(pool string) (ours, virsh time.Duration, err error) {
			if virsh, err = blockCopy(ctx, x, v.ID, filepath.Join(dirs[pool], "baseline")); err == nil {
				ours, err = t.moveDisk(ctx, v.ID, pool)
			}
			return ours, virsh, err
		}), x.close())
	})
}

func (b *bench) diskMoves(n *cloud.Node, both func(pool string) (ours, virsh time.Duration, err error)) error {
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	var speed, baseline, ratio []float64
	for run := 0; run < b.runs && err == nil; run++ {
		var ours, virsh time.Duration
		ours, virsh, err = both([]string{"shared", "local"}[run%2])
		speed, baseline = append(speed, stillDiskMiB/ours.Seconds()), append(baseline, stillDiskMiB/virsh.Seconds())
		ratio = append(ratio, virsh.Seconds()/ours.Seconds())
	}
	during := w.stop()
	paused, logErr := loggedPauses(n, movePause)
	if err := errors.Join(err, logErr); err != nil {
		return err
	}
	if len(paused) != b.runs {
		return fmt.Errorf("the node has logged %d pauses for %d moves", len(paused), b.runs)
	}
	name := fmt.Sprintf("live move of a disk with %d MiB, ", stillDiskMiB)
	b.add(
		figure{Name: name + "request to done", Unit: "MiB/s", Values: speed, During: during},
		figure{Name: name + "virsh blockcopy", Unit: "MiB/s", Values: baseline, During: during},
		figure{Name: name + "speed relative to virsh", Values: ratio, Limit: minMoveSpeed, AtLeast: true, During: during},
		figure{Name: name + "pause", Unit: "ms", Values: paused, Limit: maxStillMillis, During: during},
	)
	return nil
}

// moveSettles is the time for the deletion of the previous copy, which would slow the next one.
const moveSettles = 2 * time.Second

// blockCopy times a copy of a guest's first disk, and deletes it.
func blockCopy(ctx context.Context, x *virshShell, server, path string) (time.Duration, error) {
	_, took, err := x.do(ctx, "blockcopy", server, "vda", path, "--format", "raw", "--transient-job", "--wait", "--finish")
	_, removeErr := x.host.Run(ctx, "sh", "-ec", `rm -f "$0"; sync -f "${0%/*}"`, path)
	return took, errors.Join(err, removeErr, sleep(ctx, moveSettles))
}

// moveDisk times the move of a server's only disk.
func (t *labCluster) moveDisk(ctx context.Context, server, pool string) (time.Duration, error) {
	var got audit.DiskMoves
	began := time.Now()
	if err := t.admin.post(ctx, audit.DiskMovesPath, map[string]any{"server": server, "pool": pool}, &got); err != nil {
		return 0, err
	}
	m := got.Moves[0]
	for !m.Ended() {
		if err := errors.Join(sleep(ctx, 25*time.Millisecond), t.admin.get(ctx, audit.DiskMovesPath+"/"+m.ID, &m)); err != nil {
			return 0, err
		}
	}
	if m.Status != "done" {
		return 0, fmt.Errorf("move the disk of %s: %s", server, m.Fault)
	}
	return time.Since(began), sleep(ctx, moveSettles)
}

func loggedPauses(n *cloud.Node, line *regexp.Regexp) (paused []float64, err error) {
	log, err := n.Daemon.Log()
	for _, m := range line.FindAllStringSubmatch(log, -1) {
		took, parseErr := time.ParseDuration(m[1])
		paused, err = append(paused, millis(took)), errors.Join(err, parseErr)
	}
	return paused, err
}

// createFullServer creates a server whose disk is full of data, and opens a virsh on its host.
func (t *labCluster) createFullServer(ctx context.Context) (v testServer, n *cloud.Node, x *virshShell, err error) {
	flavor, err := t.flavor(ctx, "full", map[string]any{"ram": 128, "vcpus": 1, "disk": stillFlavor})
	if err != nil {
		return v, nil, nil, err
	}
	if v, n, err = t.createServer(ctx, flavor); err != nil {
		return v, n, nil, err
	}
	if err := t.cut(ctx, n, v.ID); err != nil {
		return v, n, nil, err
	}
	if err := fill(ctx, n, v.ID, filling{"root", "qcow2", fillBeginsMiB, stillDiskMiB}); err != nil {
		return v, n, nil, err
	}
	if _, err := t.acted(ctx, v.ID, map[string]any{"os-start": nil}, "ACTIVE"); err != nil {
		return v, n, nil, err
	}
	if _, err := awaitBoot(ctx, n, v.ID, ""); err != nil {
		return v, n, nil, err
	}
	x, err = newVirshShell(n.Host)
	return v, n, x, err
}
