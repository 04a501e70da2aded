package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const plainMirrorPort = "10811"

func plainMirrorGoal(kind deviceKind, _ writeLoad) float64 {
	if kind.latency == time.Millisecond {
		return 1
	}
	return 0.9
}

// measurePlainMirror compares a guest that has a replica with one whose QEMU mirrors its disk straight into a
// qemu-nbd on another host. That one syncs each write too, but has no daemons, TLS or record of recent writes in its way.
func measurePlainMirror(ctx context.Context, b *bench) error {
	const hosts = 3
	return b.withSlowDevices(ctx, hosts, func(devices slowDevices) error {
		options := cloud.Options{Nodes: hosts, Flags: []string{"--disk-ratio", "100"}, Prepare: devices.mount}
		return b.withLabOptions(ctx, options, func(t *labCluster) error {
			writers := []writer{{name: "QEMU's own mirror"}, {name: "replica", goal: plainMirrorGoal, adapts: true}}
			plain, err := t.newWriter(ctx, &writers[0], 0)
			if err != nil {
				return err
			}
			r, err := t.newWriter(ctx, &writers[1], 1)
			if err == nil {
				err = errors.Join(r.protect(ctx), plain.mirrorByHand(ctx))
			}
			for _, kind := range []deviceKind{noLatency, slowKinds[0]} {
				if err == nil {
					err = b.compareOn(ctx, devices, kind, syncedLoads, writers)
				}
			}
			if err != nil {
				return err
			}
			return plain.awaitPlainMirror(ctx) // It would have ended after an error.
		})
	})
}

// monitor sends a command to the guest's QEMU.
func (r *replicated) monitor(ctx context.Context, command string, arguments object, into any) error {
	request, err := json.Marshal(object{"execute": command, "arguments": arguments})
	if err != nil {
		return err
	}
	out, err := r.home.Host.Run(ctx, "virsh", "qemu-monitor-command", r.id, string(request))
	answer := struct{ Return, Error any }{Return: into}
	if err == nil {
		err = json.Unmarshal([]byte(out), &answer)
	}
	if answer.Error != nil {
		return fmt.Errorf("QEMU refuses %s: %v", command, answer.Error)
	}
	return err
}

// mirrorByHand mirrors the root disk to another host. The qemu-nbd ends with its client.
func (r *replicated) mirrorByHand(ctx context.Context) error {
	var devices []struct {
		Inserted struct {
			Node  string `json:"node-name"`
			Drv   string
			Image struct {
				Size int64 `json:"virtual-size"`
			}
		}
	}
	if err := r.monitor(ctx, "query-block", object{}, &devices); err != nil {
		return err
	}
	if len(devices) == 0 || devices[0].Inserted.Drv != "qcow2" {
		return fmt.Errorf("the guest's first disk is not its root disk: %+v", devices)
	}
	const serve = `qemu-img create -q -f qcow2 "$0" "$1"; qemu-nbd --fork -f qcow2 --cache=directsync -b "$2" -p "$3" "$0" >/dev/null 2>&1`
	root, to := devices[0].Inserted, r.other(r.home).Host
	if _, err := to.Run(ctx, "sh", "-ec", serve, filepath.Join(to.DataDir(), "mirror"), fmt.Sprint(root.Image.Size), to.Address(), plainMirrorPort); err != nil {
		return err
	}
	target := object{"driver": "nbd", "node-name": "plain", "server": object{"type": "inet", "host": to.Address(), "port": plainMirrorPort}}
	mirror := object{"job-id": "plain", "device": root.Node, "target": "plain", "sync": "top", "copy-mode": "write-blocking"}
	if err := errors.Join(r.monitor(ctx, "blockdev-add", target, nil), r.monitor(ctx, "blockdev-mirror", mirror, nil)); err != nil {
		return err
	}
	return r.awaitPlainMirror(ctx)
}

func (r *replicated) awaitPlainMirror(ctx context.Context) error {
	return pollUntil(ctx, "QEMU's own mirror is in sync", func() (bool, error) {
		var jobs []struct{ Status string }
		if err := r.monitor(ctx, "query-jobs", object{}, &jobs); err != nil || len(jobs) != 1 {
			return false, errors.Join(err, fmt.Errorf("the guest has %d jobs", len(jobs)))
		}
		return jobs[0].Status == "ready", nil
	})
}
