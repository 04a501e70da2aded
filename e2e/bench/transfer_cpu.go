package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const distributedMiB = 512

// measureTransferCPU takes each daemon's CPU time in migrations of a server without a replica, and in an image's distribution.
func measureTransferCPU(ctx context.Context, b *bench) error {
	return b.withLabInMemory(ctx, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "moving", b.buildMiB)
		if err != nil {
			return err
		}
		values := map[string][]float64{}
		add := func(name string, cpu time.Duration, mib int) {
			values[name] = append(values[name], cpu.Seconds()*1024/float64(mib))
		}
		migrate := func(name string, action map[string]any, status string) error {
			from := r.home
			cpu, err := t.cpuOfEach(func() error { return r.moveSlowlyPolled(ctx, action, status) })
			add(name+", CPU time of the sending daemon", cpu[from], b.buildMiB)
			add(name+", CPU time of the receiving daemon", cpu[r.home], b.buildMiB)
			return errors.Join(err, t.trim(ctx))
		}
		live := map[string]any{"os-migrateLive": map[string]any{"host": nil, "block_migration": "auto"}}
		for run := 0; run < b.runs && err == nil; run++ {
			err = migrate("live migration", live, "ACTIVE")
		}
		err = errors.Join(err, t.cut(ctx, r.home, r.id))
		for run := 0; run < b.runs && err == nil; run++ {
			if err = migrate("cold migration", map[string]any{"migrate": nil}, "VERIFY_RESIZE"); err == nil {
				_, err = t.acted(ctx, r.id, map[string]any{"confirmResize": nil}, "SHUTOFF")
			}
		}
		for run := 0; run < b.runs && err == nil; run++ {
			var cpu []time.Duration
			if cpu, err = t.distributeImage(ctx); err == nil { // The first node receives it once and sends it twice.
				add("an image's distribution, CPU time of the daemon that takes the upload", cpu[2], 3*distributedMiB)
				add("an image's distribution, CPU time of a receiving daemon", cpu[1], distributedMiB)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if err == nil {
				b.add(figure{Name: name, Unit: "s/GiB", Values: values[name], Limit: maxCPUPerGiB})
			}
		}
		return err
	})
}

// cpuOfEach returns the CPU time that each daemon uses during a call.
func (t *labCluster) cpuOfEach(do func() error) (_ map[*cloud.Node]time.Duration, err error) {
	cpu := map[*cloud.Node]time.Duration{}
	subtract := func() {
		for _, n := range t.cloud.Nodes {
			now, cpuErr := cpuOf(n.Daemon.PID())
			cpu[n], err = now-cpu[n], errors.Join(err, cpuErr)
		}
	}
	subtract()
	err = errors.Join(err, do())
	subtract()
	return cpu, err
}

// moveSlowlyPolled migrates the server. It asks seldom, because each request costs the daemons CPU time.
func (r *replicated) moveSlowlyPolled(ctx context.Context, action map[string]any, status string) error {
	if err := r.act(ctx, r.id, action); err != nil {
		return err
	}
	return pollUntil(ctx, "the server has moved", func() (moved bool, err error) {
		var shown struct{ Server testServer }
		err = errors.Join(sleep(ctx, 400*time.Millisecond), r.admin.get(ctx, "/compute/v2.1/servers/"+r.id, &shown))
		if err != nil || shown.Server.Status != status {
			return false, err
		}
		if shown.Server.Host == r.home.Name() {
			return false, fmt.Errorf("it is still on %s", r.home.Name())
		}
		r.home, err = r.node(shown.Server.Host)
		return true, err
	})
}

// distributeImage uploads random data as an image, which is active when all three nodes have it. It returns
// their CPU times, ascending, and deletes the image.
func (t *labCluster) distributeImage(ctx context.Context) ([]time.Duration, error) {
	content := make([]byte, distributedMiB<<20)
	rand.Read(content)
	var made struct{ ID string }
	image := map[string]any{"name": rand.Text(), "disk_format": "raw", "container_format": "bare"}
	if err := t.admin.post(ctx, "/image/v2/images", image, &made); err != nil {
		return nil, err
	}
	path := "/image/v2/images/" + made.ID
	cpu, err := t.cpuOfEach(func() error { return t.admin.put(ctx, path+"/file", clusterapi.Bytes(content)) })
	return slices.Sorted(maps.Values(cpu)), errors.Join(err, t.admin.delete(ctx, path))
}
