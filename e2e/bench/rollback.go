package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const (
	rollbackDataMiB    = 2048
	maxRollbackSeconds = 2
	snapshotPoll       = 20 * time.Millisecond
)

// measureRollback takes snapshots of a running guest on XFS, and rolls it back to them. A rollback
// lasts until the server is active again, so it includes the start of QEMU but not the guest's boot.
func measureRollback(ctx context.Context, b *bench) error {
	dir, err := os.MkdirTemp(b.dir, "kn-xfs")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "100"}, Prepare: cloud.OnXFS(dir)}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		flavor, err := t.flavor(ctx, "full", map[string]any{"ram": 128, "vcpus": 1, "disk": 4})
		if err != nil {
			return err
		}
		v, n, err := t.createServer(ctx, flavor)
		if err != nil {
			return err
		}
		if err := t.cut(ctx, n, v.ID); err != nil {
			return err
		}
		for at := 1024; at < 1024+rollbackDataMiB; at += 1024 { // qemu-io writes less than 2 GiB at a time.
			if err := fill(ctx, n, v.ID, filling{"root", "qcow2", at, 1024}); err != nil {
				return err
			}
		}
		if _, err := t.acted(ctx, v.ID, map[string]any{"os-start": nil}, "ACTIVE"); err != nil {
			return err
		}
		return b.rollbacks(ctx, t, n, v.ID)
	})
}

func (b *bench) rollbacks(ctx context.Context, t *labCluster, n *cloud.Node, server string) error {
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	var taken, rolledBack []float64
	var boot string
	for run := 0; run < b.runs && err == nil; run++ {
		if boot, err = awaitBoot(ctx, n, server, boot); err == nil {
			var create, rollback time.Duration
			create, rollback, err = t.snapshotAndRollBack(ctx, server, fmt.Sprint("run-", run))
			taken, rolledBack = append(taken, create.Seconds()), append(rolledBack, rollback.Seconds())
		}
	}
	during := w.stop()
	paused, pauseErr := briefPauses(n)
	if err := errors.Join(err, pauseErr); err != nil {
		return err
	}
	const name = "server with 2 GiB of data on XFS, "
	b.add(
		figure{Name: name + "snapshot", Unit: "s", Values: taken, Limit: maxRollbackSeconds, During: during},
		figure{Name: name + "pause for a snapshot", Unit: "ms", Values: paused, Limit: maxBackupPauseMillis, During: during},
		figure{Name: name + "rollback", Unit: "s", Values: rolledBack, Limit: maxRollbackSeconds, During: during},
	)
	return nil
}

const snapshotsPath = "/cluster/v1/server-snapshots"

type shownSnapshot struct {
	Snapshot struct{ ID, Status, Fault string } `json:"server_snapshot"`
}

// snapshotServer returns the ID of a new snapshot once that is available.
func (t *labCluster) snapshotServer(ctx context.Context, server, name string) (string, error) {
	var shown shownSnapshot
	body := map[string]any{"server_snapshot": map[string]any{"server": server, "name": name}}
	if err := t.admin.post(ctx, snapshotsPath, body, &shown); err != nil {
		return "", err
	}
	return shown.Snapshot.ID, t.awaitSnapshot(ctx, shown.Snapshot.ID)
}

func (t *labCluster) awaitSnapshot(ctx context.Context, id string) error {
	for {
		var shown shownSnapshot
		switch err := t.admin.get(ctx, snapshotsPath+"/"+id, &shown); {
		case err != nil:
			return err
		case shown.Snapshot.Fault != "":
			return errors.New(shown.Snapshot.Fault)
		case shown.Snapshot.Status == "available":
			return nil
		}
		if err := sleep(ctx, snapshotPoll); err != nil {
			return err
		}
	}
}

func (t *labCluster) snapshotAndRollBack(ctx context.Context, server, name string) (create, rollback time.Duration, err error) {
	began := time.Now()
	id, err := t.snapshotServer(ctx, server, name)
	if create, began = time.Since(began), time.Now(); err != nil {
		return 0, 0, err
	}
	if err = t.admin.post(ctx, snapshotsPath+"/"+id+"/rollback", nil, nil); err == nil {
		err = t.awaitSnapshot(ctx, id)
	}
	if err == nil {
		_, err = t.settled(ctx, server, "ACTIVE")
	}
	return create, time.Since(began), err
}
