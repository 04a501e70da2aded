package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kilonova/kilonova/internal/backup/repository"
)

const (
	minBackupRatio      = 0.7
	maxIncrementPercent = 2
	maxBackupMemoryMiB  = 256
	sparseDiskBytes     = 1 << 40
)

// backupRun has the files of one run. The backups go to a directory on the same disk.
type backupRun struct {
	*bench
	root string
	key  repository.Key
}

func (r backupRun) path(name string) string { return filepath.Join(r.root, name) }

// measureBackups compares backups and restores of a raw disk with zstd and qemu-img. A backup runs
// in a process of its own, with the code that a node uses for a detached volume.
func measureBackups(ctx context.Context, b *bench) error {
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	name := func(what string) string { return fmt.Sprintf("backup of %d MiB, %s", b.backupMiB, what) }
	figures := []figure{
		{Name: name("speed relative to zstd -3"), Limit: minBackupRatio, AtLeast: true},
		{Name: name("rate"), Unit: "MiB/s"},
		{Name: name("size relative to zstd -3")},
		{Name: name("restore speed relative to qemu-img convert with a final sync"), Limit: minBackupRatio, AtLeast: true},
		{Name: name("restore speed relative to qemu-img convert without a sync")},
		{Name: name("restore rate"), Unit: "MiB/s"},
		{Name: name("read after 1 % changed"), Unit: "%", Limit: maxIncrementPercent},
		{Name: name("uploaded after 1 % changed"), Unit: "%", Limit: maxIncrementPercent},
		{Name: name("spread over a sparse disk of 1 TiB, peak memory"), Unit: "MiB", Limit: maxBackupMemoryMiB},
		{Name: name("spread over a sparse disk of 1 TiB, peak memory of the restore"), Unit: "MiB", Limit: maxBackupMemoryMiB},
	}
	for run := 0; run < b.runs && err == nil; run++ {
		var values []float64
		values, err = b.runBackups(ctx)
		for i, v := range values {
			figures[i].Values = append(figures[i].Values, v)
		}
	}
	during := w.stop()
	for _, f := range figures {
		f.During = during
		b.add(f)
	}
	return err
}

// runBackups returns one value for each figure, in their order.
func (b *bench) runBackups(ctx context.Context) (values []float64, err error) {
	for _, step := range []func(backupRun, context.Context) ([]float64, error){backupRun.dense, backupRun.sparse} {
		r := backupRun{bench: b, key: repository.NewKey()}
		if r.root, err = os.MkdirTemp(b.dir, "kn-backups"); err != nil {
			return nil, err
		}
		if r.root, err = filepath.Abs(r.root); err != nil {
			return nil, err
		}
		more, err := step(r, ctx)
		if err := errors.Join(err, os.RemoveAll(r.root)); err != nil {
			return nil, err
		}
		values = append(values, more...)
	}
	return values, nil
}

func (r backupRun) dense(ctx context.Context) ([]float64, error) {
	disk, mib := r.path("disk.raw"), float64(r.backupMiB)
	if _, err := writeChunks(disk, int64(r.backupMiB)<<20, r.backupMiB, 1); err != nil {
		return nil, err
	}
	zstd, err := timeCommand(exec.CommandContext(ctx, "zstd", "-q", "-3", disk, "-o", r.path("disk.zst")))
	if err != nil {
		return nil, err
	}
	compressed, err := os.Stat(r.path("disk.zst"))
	if err != nil {
		return nil, err
	}
	first, backup, err := r.backUp(ctx, backupJob{ID: "first"})
	if err != nil {
		return nil, err
	}
	var convert [2]commandCost
	for i, cache := range []string{"writeback", "unsafe"} {
		convert[i], err = timeCommand(exec.CommandContext(ctx, "qemu-img", "convert", "-f", "raw", "-O", "raw", "-t", cache, disk, r.path("copy.raw")))
		if err := errors.Join(err, os.Remove(r.path("copy.raw"))); err != nil {
			return nil, err
		}
	}
	restore, err := r.restore(ctx, "first")
	if err != nil {
		return nil, err
	}
	changed, err := writeChunks(disk, int64(r.backupMiB)<<20, r.backupMiB/100, 2)
	if err != nil {
		return nil, err
	}
	second, _, err := r.backUp(ctx, backupJob{ID: "second", Parent: "first", Changed: changed})
	if err != nil {
		return nil, err
	}
	if _, err := r.restore(ctx, "second"); err != nil {
		return nil, err
	}
	return []float64{
		zstd.seconds / backup.seconds, mib / backup.seconds, float64(first.Uploaded) / float64(compressed.Size()),
		convert[0].seconds / restore.seconds, convert[1].seconds / restore.seconds, mib / restore.seconds,
		100 * float64(second.Read) / float64(first.Read), 100 * float64(second.Uploaded) / float64(first.Uploaded),
	}, nil
}

func (r backupRun) sparse(ctx context.Context) ([]float64, error) {
	if _, err := writeChunks(r.path("disk.raw"), sparseDiskBytes, r.backupMiB, 1); err != nil {
		return nil, err
	}
	_, backup, err := r.backUp(ctx, backupJob{ID: "sparse"})
	if err != nil {
		return nil, err
	}
	restore, err := r.restore(ctx, "sparse")
	return []float64{backup.peakMiB, restore.peakMiB}, err
}

func (r backupRun) backUp(ctx context.Context, job backupJob) (p repository.Progress, cost commandCost, err error) {
	job.Disk, job.Target, job.Key = r.path("disk.raw"), r.path("target"), r.key
	self, err := os.Executable()
	if err != nil {
		return p, cost, err
	}
	text, err := json.Marshal(job)
	if err != nil {
		return p, cost, err
	}
	if err := os.WriteFile(r.path("job.json"), text, 0o600); err != nil {
		return p, cost, err
	}
	if cost, err = timeCommand(exec.CommandContext(ctx, self, backupVerb, r.path("job.json"))); err != nil {
		return p, cost, err
	}
	err = json.Unmarshal(cost.output, &p)
	return p, cost, err
}

// restore runs the offline restore, and compares its result with the disk.
func (r backupRun) restore(ctx context.Context, id string) (commandCost, error) {
	cmd := exec.CommandContext(ctx, r.binary, "backup", "restore", id, "--dir", r.path("target"), "--to", r.path("restored"))
	cmd.Env = append(os.Environ(), "KILONOVA_RECOVERY_KEY="+r.key.Text())
	cost, err := timeCommand(cmd)
	if err == nil {
		_, err = timeCommand(exec.CommandContext(ctx, "qemu-img", "compare", "-f", "raw", "-F", "raw", r.path("disk.raw"), r.path("restored/disk.raw")))
	}
	return cost, errors.Join(err, os.RemoveAll(r.path("restored")))
}
