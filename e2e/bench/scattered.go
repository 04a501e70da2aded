package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const scatteredExtents = 100_000

// newScattered returns a stopped server whose ephemeral disk has scatteredExtents pieces of 4 KiB.
func (t *labCluster) newScattered(ctx context.Context, gib int64) (id string, n *cloud.Node, err error) {
	flavor, err := t.flavor(ctx, "scattered", map[string]any{"ram": 128, "vcpus": 1, "disk": 1, "OS-FLV-EXT-DATA:ephemeral": gib})
	if err != nil {
		return "", nil, err
	}
	v, n, err := t.createServer(ctx, flavor)
	if err == nil {
		err = t.cut(ctx, n, v.ID)
	}
	if err != nil {
		return "", nil, err
	}
	path, _, err := ephemeralFile(n, v.ID)
	if err != nil {
		return "", nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0) // The file system on it would count as allocated.
	if err != nil {
		return "", nil, err
	}
	piece, stride := bytes.Repeat([]byte{0xa5}, 4096), gib<<30/scatteredExtents&^4095
	for i := int64(0); i < scatteredExtents && err == nil; i++ {
		_, err = f.WriteAt(piece, i*stride)
	}
	return v.ID, n, errors.Join(err, f.Truncate(gib<<30), f.Sync(), f.Close())
}

// ephemeralFile returns the path of a server's ephemeral disk, and the bytes that it has allocated.
func ephemeralFile(n *cloud.Node, server string) (path string, allocated float64, err error) {
	dir, err := n.Host.Path(filepath.Join(n.Host.DataDir(), "instances", server))
	found, _ := filepath.Glob(filepath.Join(dir, "disks-*", "disk.eph*"))
	if err != nil || len(found) != 1 {
		return "", 0, errors.Join(err, fmt.Errorf("%s has the ephemeral disks %v", n.Name(), found))
	}
	var st syscall.Stat_t
	err = syscall.Stat(found[0], &st)
	return found[0], float64(st.Blocks * 512), err
}

func measureScatteredMove(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 2, Flags: []string{"--disk-ratio", "1000"}}, func(t *labCluster) error {
		id, from, err := t.newScattered(ctx, 1024)
		if err != nil {
			return err
		}
		to := t.cloud.Nodes[0]
		if to == from {
			to = t.cloud.Nodes[1]
		}
		_, source, sourceErr := ephemeralFile(from, id)
		before, beforeErr := to.Host.ReceivedBytes()
		_, err = t.acted(ctx, id, map[string]any{"migrate": nil}, "VERIFY_RESIZE")
		after, afterErr := to.Host.ReceivedBytes()
		_, copied, copyErr := ephemeralFile(to, id)
		if err := errors.Join(sourceErr, beforeErr, err, afterErr, copyErr); err != nil {
			return err
		}
		const name, unit = "cold move of 400 MiB in 1 TiB, ", "of the source's allocation"
		b.add(
			figure{Name: name + "sent", Unit: unit, Values: []float64{float64(after-before) / source}, Limit: 1.2},
			figure{Name: name + "allocated", Unit: unit, Values: []float64{copied / source}, Limit: 1.2},
		)
		return nil
	})
}

func measureFragmentedSnapshot(ctx context.Context, b *bench) error {
	const snapshots = 5
	dir, err := os.MkdirTemp(b.dir, "kn-xfs")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "100"}, Prepare: cloud.OnXFS(dir)}
	return b.withLabOptions(ctx, options, func(t *labCluster) error {
		id, n, err := t.newScattered(ctx, 1)
		if err == nil {
			_, err = t.acted(ctx, id, map[string]any{"os-start": nil}, "ACTIVE")
		}
		if err == nil {
			_, err = awaitBoot(ctx, n, id, "")
		}
		for run := 0; run < max(b.runs, snapshots) && err == nil; run++ {
			_, err = t.snapshotServer(ctx, id, fmt.Sprint("run-", run))
		}
		if err != nil {
			return err
		}
		paused, err := briefPauses(n)
		if err != nil || len(paused) < snapshots {
			return errors.Join(err, fmt.Errorf("the log has %d pauses for %d snapshots", len(paused), snapshots))
		}
		const name = "disk of 100,000 extents on XFS, pause for "
		b.add(
			figure{Name: name + "a snapshot", Unit: "ms", Values: paused, Limit: maxStillMillis},
			figure{Name: name + "the fifth snapshot", Unit: "ms", Values: paused[snapshots-1 : snapshots], Limit: maxStillMillis},
		)
		return nil
	})
}
