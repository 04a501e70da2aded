package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// copyRun is a node with the target "near", and a raw disk in a folder beside the targets.
type copyRun struct {
	*labCluster
	node *cloud.Node
	dir  string
	mib  int
}

func (r copyRun) path(name string) string { return filepath.Join(r.dir, name) }

// measureBackupCopy copies a target to another directory and restores a volume, both through a node,
// in turns with rclone and qemu-img.
func measureBackupCopy(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp("/var/tmp", "kilonova-copy-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, DiskMiB: 6*b.backupMiB + 8192, Flags: []string{"--disk-ratio", "100"}}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		r := copyRun{t, t.cloud.Nodes[0], dir, b.backupMiB}
		if err := r.addTarget(ctx, "near"); err != nil {
			return err
		}
		first, err := r.save(ctx, r.mib, 1)
		if err != nil {
			return err
		}
		name := func(what string) string { return fmt.Sprintf("backup of %d MiB, %s", r.mib, what) }
		figures := []figure{
			{Name: name("copy speed relative to rclone copy"), Limit: 0.8, AtLeast: true},
			{Name: name("copy speed relative to rclone copy with a final sync"), Limit: 0.8, AtLeast: true},
			{Name: name("speed of a restore in the cluster relative to qemu-img convert with a final sync"), Limit: minBackupRatio, AtLeast: true},
		}
		for run := range b.runs {
			plain, synced, copyErr := r.compareCopy(ctx, fmt.Sprint("far", run))
			restore, err := r.compareRestore(ctx, first)
			if err := errors.Join(copyErr, err); err != nil {
				return err
			}
			for i, v := range []float64{plain, synced, restore} {
				figures[i].Values = append(figures[i].Values, v)
			}
		}
		sent, err := r.sentAfterChange(ctx)
		b.add(append(figures, figure{Name: name("sent by a copy after 1 % changed"), Unit: "%", Limit: maxIncrementPercent, Values: []float64{sent}})...)
		return err
	})
}

func (r copyRun) command(ctx context.Context, args ...string) error {
	_, err := r.node.Kilonova(ctx, append([]string{"backup"}, args...)...)
	return err
}

func (r copyRun) addTarget(ctx context.Context, name string, flags ...string) error {
	if err := os.Mkdir(r.path(name), 0o700); err != nil {
		return err
	}
	return r.command(ctx, append([]string{"target", "add", name, "--dir", r.path(name)}, flags...)...)
}

// save writes n chunks of the disk, and backs up a volume with its content. It returns the backup's ID.
func (r copyRun) save(ctx context.Context, n int, seed byte) (string, error) {
	if _, err := writeChunks(r.path("disk.raw"), int64(r.mib)<<20, n, seed); err != nil {
		return "", err
	}
	content, err := os.Open(r.path("disk.raw"))
	if err != nil {
		return "", err
	}
	defer content.Close()
	var image struct{ ID string }
	var made struct{ Volume, Backup struct{ ID string } }
	err = r.admin.post(ctx, "/image/v2/images", map[string]any{"name": "disk", "disk_format": "raw", "container_format": "bare"}, &image)
	if err == nil {
		err = r.cloud.Do(ctx, r.node, cloud.Request{Method: http.MethodPut, Path: "/image/v2/images/" + image.ID + "/file", Body: content,
			Header: map[string]string{"Content-Type": "application/octet-stream"}}, nil, http.StatusNoContent)
	}
	if err == nil {
		err = r.admin.post(ctx, "/volume/v3/volumes", map[string]any{"volume": map[string]any{"size": r.mib/1024 + 1, "imageRef": image.ID}}, &made)
	}
	if err == nil {
		err = r.admin.post(ctx, "/cluster/v1/backups", map[string]any{"backup": map[string]any{"volume": made.Volume.ID}}, &made)
	}
	if err == nil {
		_, err = r.awaitBackups(ctx, "near", int(seed))
	}
	return made.Backup.ID, err
}

// awaitBackups waits until a target has n backups, all available, and returns them.
func (r copyRun) awaitBackups(ctx context.Context, target string, n int) ([]clusterapi.Backup, error) {
	for {
		var list clusterapi.Backups
		if err := errors.Join(sleep(ctx, 20*time.Millisecond), r.admin.get(ctx, "/cluster/v1/backups?target="+target, &list)); err != nil {
			return nil, err
		}
		ready := 0
		for _, b := range list.Backups {
			if b.Fault != "" {
				return nil, errors.New(b.Fault)
			} else if b.Status == "available" {
				ready++
			}
		}
		if ready == n {
			return list.Backups, nil
		}
	}
}

// copyTo runs the schedule that copies to a target, and returns how long it took until that had n backups.
func (r copyRun) copyTo(ctx context.Context, target string, n int) (float64, []clusterapi.Backup, error) {
	unix.Sync()
	began := time.Now()
	if err := r.admin.post(ctx, "/cluster/v1/backup-schedules/"+target+"/run", nil, nil); err != nil {
		return 0, nil, err
	}
	copies, err := r.awaitBackups(ctx, target, n)
	return time.Since(began).Seconds(), copies, err
}

func (r copyRun) compareCopy(ctx context.Context, target string) (plain, synced float64, err error) {
	rclone, err := timeCommand(exec.CommandContext(ctx, "rclone", "--config", "", "copy", r.path("near"), r.path("rclone")))
	began := time.Now()
	unix.Sync()
	syncing := time.Since(began).Seconds()
	if err := errors.Join(err, os.RemoveAll(r.path("rclone")), r.addTarget(ctx, target, "--for-copies-of", "near"),
		r.command(ctx, "schedule", "create", target, "--copy-from", "near", "--target", target, "--disable")); err != nil {
		return 0, 0, err
	}
	took, _, err := r.copyTo(ctx, target, 1)
	return rclone.seconds / took, (rclone.seconds + syncing) / took, err
}

// compareRestore has both write to the node's data directory.
func (r copyRun) compareRestore(ctx context.Context, backup string) (float64, error) {
	file := filepath.Join(r.node.Host.DataDir(), "converted.raw")
	unix.Sync()
	began := time.Now()
	_, err := r.node.Host.Run(ctx, "qemu-img", "convert", "-f", "raw", "-O", "raw", "-t", "writeback", r.path("disk.raw"), file)
	direct := time.Since(began)
	if _, removeErr := r.node.Host.Run(ctx, "rm", "-f", file); err != nil || removeErr != nil {
		return 0, errors.Join(err, removeErr)
	}
	unix.Sync()
	began = time.Now()
	var made struct{ Restore clusterapi.Restore }
	if err := r.admin.post(ctx, "/cluster/v1/backups/"+backup+"/restore", map[string]any{"restore": map[string]any{}}, &made); err != nil {
		return 0, err
	}
	_, err = r.awaitBackups(ctx, "near", 1)
	ratio := direct.Seconds() / time.Since(began).Seconds()
	return ratio, errors.Join(err, r.admin.delete(ctx, "/volume/v3/volumes/"+made.Restore.VolumeID))
}

// sentAfterChange returns the percentage of the first copy's bytes that the copy of a changed disk sends.
func (r copyRun) sentAfterChange(ctx context.Context) (float64, error) {
	if _, err := r.save(ctx, r.mib/100, 2); err != nil {
		return 0, err
	}
	_, copies, err := r.copyTo(ctx, "far0", 2)
	if err != nil {
		return 0, err
	}
	return 100 * float64(copies[0].UploadedBytes) / float64(copies[1].UploadedBytes), nil
}
