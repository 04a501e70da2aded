package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	maxInstantStartSeconds = 10
	maxInstantRatio        = 1.5 // of the start with ten times the data, and of the copy against an ordinary restore
)

// instantGiB are the amounts of data on the volume of the server that is restored.
var instantGiB = [2]int{1, 10}

// measureInstantRestore restores a server with a full volume from a directory, instantly and in full by turns.
func measureInstantRestore(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp("/var/tmp", "kilonova-instant-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, DiskMiB: 2*instantGiB[1]<<10 + 8192, Flags: []string{"--disk-ratio", "100"}}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		r := restoreRun{labCluster: t, node: t.cloud.Nodes[0], dir: dir}
		if err := r.addTarget(ctx, "near"); err != nil {
			return err
		}
		var starts [2][]float64
		for i, gib := range instantGiB {
			backup, err := r.saveFullServer(ctx, gib, i+1)
			if err != nil {
				return err
			}
			var ratios []float64
			for range b.runs {
				started, complete, instantErr := r.timeRestore(ctx, backup, true)
				_, ordinary, err := r.timeRestore(ctx, backup, false)
				if err := errors.Join(instantErr, err); err != nil {
					return err
				}
				starts[i], ratios = append(starts[i], started.Seconds()), append(ratios, complete.Seconds()/ordinary.Seconds())
			}
			name := fmt.Sprintf("instant restore of %d GiB, ", gib)
			b.add(figure{Name: name + "request to a running QEMU", Unit: "s", Values: starts[i], Limit: maxInstantStartSeconds},
				figure{Name: name + "time until the disks are complete, relative to an ordinary restore", Values: ratios, Limit: maxInstantRatio})
		}
		var growth []float64
		for run, large := range starts[1] {
			growth = append(growth, large/starts[0][run])
		}
		b.add(figure{Name: "instant restore, time to a running QEMU with ten times the data", Values: growth, Limit: maxInstantRatio})
		return nil
	})
}

// saveFullServer makes the target's backup number n, of a server with a full volume, and deletes the server.
func (r restoreRun) saveFullServer(ctx context.Context, gib, n int) (backup string, err error) {
	v, _, err := r.createServer(ctx, "")
	if err != nil {
		return "", err
	}
	var made struct{ Volume, Backup struct{ ID string } }
	err = r.cut(ctx, r.node, v.ID)
	if err == nil {
		err = r.admin.post(ctx, "/volume/v3/volumes", map[string]any{"volume": map[string]any{"size": gib}}, &made)
	}
	if err == nil {
		err = r.attachAndFill(ctx, v.ID, made.Volume.ID, gib<<10)
	}
	if err == nil {
		err = r.admin.post(ctx, "/cluster/v1/backups", map[string]any{"backup": map[string]any{"server": v.ID}}, &made)
	}
	if err == nil {
		_, err = r.awaitBackups(ctx, "near", n)
	}
	return made.Backup.ID, errors.Join(err, r.removeWithVolumes(ctx, v.ID))
}

// attachAndFill gives a stopped server a volume, and writes the volume's file.
func (r restoreRun) attachAndFill(ctx context.Context, server, volume string, mib int) error {
	body := map[string]any{"volumeAttachment": map[string]any{"volumeId": volume}}
	if err := r.awaitVolumeStatus(ctx, volume, "available"); err != nil {
		return err
	}
	if err := r.admin.post(ctx, "/compute/v2.1/servers/"+server+"/os-volume_attachments", body, nil); err != nil {
		return err
	}
	if err := r.awaitVolumeStatus(ctx, volume, "in-use"); err != nil {
		return err
	}
	inside, err := r.node.Host.Run(ctx, "sh", "-ec", `virsh domblklist "$0" | awk -v id="$1" 'index($2, id) { print $2 }'`, server, volume)
	if err != nil {
		return err
	}
	file, err := r.node.Host.Path(strings.TrimSpace(inside))
	if err == nil {
		_, err = writeChunks(file, int64(mib+1023)>>10<<30, mib, byte(mib>>10))
	}
	return err
}

func (r restoreRun) awaitVolumeStatus(ctx context.Context, id, status string) error {
	ctx, cancel := context.WithTimeout(ctx, virshTimeout)
	defer cancel()
	var got struct{ Volume struct{ Status string } }
	for got.Volume.Status != status {
		if err := errors.Join(sleep(ctx, actPoll), r.admin.get(ctx, "/volume/v3/volumes/"+id, &got)); err != nil {
			return fmt.Errorf("wait until volume %s is %s: %w", id, status, err)
		}
	}
	return nil
}

// removeWithVolumes deletes a server, and then every volume.
func (r restoreRun) removeWithVolumes(ctx context.Context, server string) error {
	var list struct{ Volumes []struct{ ID string } }
	err := errors.Join(r.remove(ctx, server), r.admin.get(ctx, "/volume/v3/volumes", &list))
	for _, v := range list.Volumes {
		err = errors.Join(err, r.awaitVolumeStatus(ctx, v.ID, "available"), r.admin.delete(ctx, "/volume/v3/volumes/"+v.ID))
	}
	if err != nil {
		return err
	}
	return r.awaitNoVolumes(ctx)
}

// timeRestore restores a backup as a new server, and deletes that. It returns how long it took until the
// server was active, and until its disks were complete.
func (r restoreRun) timeRestore(ctx context.Context, backup string, instant bool) (started, complete time.Duration, err error) {
	unix.Sync()
	began := time.Now()
	var made struct{ Restore clusterapi.Restore }
	if err := r.admin.post(ctx, "/cluster/v1/backups/"+backup+"/restore", map[string]any{"restore": map[string]any{"instant": instant}}, &made); err != nil {
		return 0, 0, err
	}
	id := made.Restore.ServerID
	for started == 0 || complete == 0 {
		var shown struct{ Server testServer }
		var now clusterapi.ServerRestore
		err := errors.Join(sleep(ctx, 50*time.Millisecond), r.admin.get(ctx, "/compute/v2.1/servers/"+id, &shown),
			r.admin.get(ctx, "/cluster/v1/instances/"+id+"/restore", &now))
		switch {
		case err != nil:
			return 0, 0, err
		case shown.Server.Status == "ERROR":
			return 0, 0, errors.New(shown.Server.Fault.Message)
		case now.Restore != nil && now.Restore.InFull != "":
			return 0, 0, errors.New("the restore is not instant, because " + now.Restore.InFull)
		}
		if started == 0 && shown.Server.Status == "ACTIVE" {
			started = time.Since(began)
		}
		if complete == 0 && now.Restore == nil {
			complete = time.Since(began)
		}
	}
	return started, complete, r.removeWithVolumes(ctx, id)
}

// restoreRun is a node with the target "near", which is a folder in dir.
type restoreRun struct {
	*labCluster
	node *cloud.Node
	dir  string
}

func (r restoreRun) addTarget(ctx context.Context, name string) error {
	dir := filepath.Join(r.dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	_, err := r.node.Kilonova(ctx, "backup", "target", "add", name, "--dir", dir)
	return err
}

// awaitBackups waits until a target has n backups, all available, and returns them.
func (r restoreRun) awaitBackups(ctx context.Context, target string, n int) ([]clusterapi.Backup, error) {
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

// awaitNoVolumes waits until the root disk of a deleted server is gone.
func (t *labCluster) awaitNoVolumes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, bootTimeout)
	defer cancel()
	for {
		var listed struct{ Volumes []struct{ ID string } }
		if err := t.admin.get(ctx, "/volume/v3/volumes", &listed); err != nil || len(listed.Volumes) == 0 {
			return err
		}
		if err := sleep(ctx, statePoll); err != nil {
			return fmt.Errorf("wait until the volumes are gone: %w", err)
		}
	}
}
