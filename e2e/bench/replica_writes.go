package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

const writtenMiB = 16 // see writeLoad

var replicaLoads = append([]writeLoad{{"unsynced", 4, 1}, {"journal", 4, 1}}, syncedLoads...)

// syncedAtFlushes is costlyFlushes in a pool whose replicas sync when the guest flushes.
var syncedAtFlushes = deviceKind{costlyFlushes.name + " with --replica-sync flush", costlyFlushes.latency, costlyFlushes.flush}

func replicaGoal(kind deviceKind, load writeLoad) float64 {
	switch {
	case kind == syncedAtFlushes:
		return map[string]float64{"journal": 0.75, "unsynced": 0.4}[load.kind]
	case kind.latency != 25*time.Millisecond || load.kind != "synced":
		return 0
	case load.kib == 4 && load.depth == 1:
		return 0.9
	}
	return 0.8
}

// measureReplicaWrites gives each host a device of its own, and compares two guests in turns. One has only
// a local disk, and one a replica. The last kind of device is also behind a network with a delay.
func measureReplicaWrites(ctx context.Context, b *bench) error {
	const hosts = 3
	return b.withSlowDevices(ctx, hosts, func(devices slowDevices) error {
		options := cloud.Options{Nodes: hosts, Flags: []string{"--disk-ratio", "100"}, Prepare: devices.mount}
		return b.withLabOptions(ctx, options, func(t *labCluster) (err error) {
			writers := []writer{{name: "local disk"}, {name: "replica", goal: replicaGoal, adapts: true}}
			var r *replicated
			for i := range writers {
				if r, err = t.newWriter(ctx, &writers[i], i); err != nil {
					return err
				}
			}
			err = r.protect(ctx)
			for _, kind := range append([]deviceKind{noLatency}, slowKinds...) {
				if err == nil {
					err = b.compareOn(ctx, devices, kind, replicaLoads, writers)
				}
			}
			if err == nil {
				err = b.delayReplica(ctx, r)
			}
			if err == nil {
				err = b.compareOn(ctx, devices, costlyFlushes, replicaLoads, writers)
			}
			if err == nil && t.syncAtFlushes(ctx, b) {
				err = b.compareOn(ctx, devices, syncedAtFlushes, replicaLoads, writers)
			}
			if node, lookErr := r.currentOn(ctx); err == nil && node == "" {
				return errors.Join(lookErr, errors.New("the replica did not stay current"))
			}
			return err
		})
	})
}

// syncAtFlushes changes the setting of the servers' pool. It notes the refusal of an earlier release.
func (t *labCluster) syncAtFlushes(ctx context.Context, b *bench) bool {
	body := map[string]any{"storage_pool": map[string]string{"replica_sync": "flush"}}
	err := t.admin.send(ctx, http.MethodPatch, "/cluster/v1/storage-pools/local", body, nil)
	if err != nil {
		b.note("nothing was measured with --replica-sync flush: %v", err)
	}
	return err == nil
}

// newWriter boots a guest that writes nothing but what w asks for.
func (t *labCluster) newWriter(ctx context.Context, w *writer, number int) (*replicated, error) {
	r, err := t.newFilled(ctx, fmt.Sprint("writer-", number), writtenMiB)
	if err != nil {
		return nil, err
	}
	w.device, w.ask = "/dev/vda", func(ctx context.Context, arguments string) (string, error) {
		answer, _, err := r.order(ctx, "do rate /init "+arguments, "RATE ")
		return answer, err
	}
	_, err = r.run(ctx, "fsfreeze --freeze /disk") // This stops the guest's counter.
	return r, err
}

// delayReplica gives the way to the replica a round trip of about 0.2 ms, and notes what ping measures.
func (b *bench) delayReplica(ctx context.Context, r *replicated) error {
	const delay = time.Microsecond // Carrying the frames through this process adds the rest.
	if err := r.replica.Host.Roughen(lab.Rough{Least: delay, Most: delay}); err != nil {
		return err
	}
	out, err := r.home.Host.Run(ctx, "ping", "-q", "-c", "200", "-i", "0.005", r.replica.Host.Address())
	if _, times, found := strings.Cut(out, "rtt "); found {
		b.note("the round trip to the replica with %s: %s", costlyFlushes.name, strings.TrimSpace(times))
	}
	return err
}

// mount puts each node's data directory on an ext4 of its own device.
func (all slowDevices) mount(ctx context.Context, c *cloud.Cloud) error {
	const script = `mkfs.ext4 -qF -E nodiscard,assume_storage_prezeroed=1 "$0"; mkdir -p "$1"; mount "$0" "$1"`
	for i, n := range c.Nodes {
		if _, err := n.Host.Run(ctx, "sh", "-ec", script, all[i].path, n.Host.DataDir()); err != nil {
			return err
		}
	}
	return nil
}

// run types a shell command on the guest's serial console, and returns how long it took.
func (r *replicated) run(ctx context.Context, command string) (time.Duration, error) {
	status, took, err := r.order(ctx, "do load "+command, "DONE load status=")
	if err == nil && !strings.HasPrefix(status, "0") {
		err = fmt.Errorf("%q ended with the status %s", command, status)
	}
	return took, err
}

// order types a line on the guest's serial console, and returns what follows the marker of its answer.
func (r *replicated) order(ctx context.Context, line, marker string) (string, time.Duration, error) {
	path, err := r.home.Host.Path(filepath.Join(r.home.Host.DataDir(), "instances", r.id, "serial.sock"))
	if err != nil {
		return "", 0, err
	}
	return typeOnConsole(ctx, path, line, marker)
}

func typeOnConsole(ctx context.Context, path, line, marker string) (string, time.Duration, error) {
	socket, err := os.OpenFile(path, unix.O_PATH, 0) // The path is too long for a socket address.
	if err != nil {
		return "", 0, err
	}
	defer socket.Close()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d", socket.Fd()))
	if err != nil {
		return "", 0, err
	}
	defer conn.Close()
	began := time.Now()
	_, err = fmt.Fprintln(conn, line)
	if err = errors.Join(err, conn.SetDeadline(began.Add(replicaTimeout))); err != nil {
		return "", 0, fmt.Errorf("type on the serial console: %w", err)
	}
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		if _, answer, done := strings.Cut(lines.Text(), marker); done {
			return answer, time.Since(began), nil
		}
	}
	return "", 0, errors.Join(lines.Err(), errors.New("the serial console closed"))
}
