package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

const (
	minReplicaWriteRatio = 0.8
	writtenMiB           = 16 // see syncedWrites
)

// measureReplicaWrites gives each host a slow device, and compares four guests in turns. One has only
// a local disk, and one a replica. The other two write straight into a qemu-nbd on another host, over
// TLS: through QEMU's mirror, and through its quorum driver, which writes both copies at once.
func measureReplicaWrites(ctx context.Context, b *bench) error {
	const hosts = 3
	return b.withSlowDevices(ctx, hosts, func(devices slowDevices) error {
		options := cloud.Options{Nodes: hosts, Flags: []string{"--disk-ratio", "100"}, Prepare: devices.mount}
		return b.withLabOptions(ctx, options, func(t *labCluster) error {
			writers := []writer{{name: "local disk"}, {name: "replica", goal: minReplicaWriteRatio}, {name: "QEMU's own mirror"}, {name: "QEMU's quorum driver"}}
			var guests [4]*replicated
			for i := range guests {
				r, err := t.newFilled(ctx, fmt.Sprint("writer-", i), writtenMiB)
				if guests[i] = r; err != nil {
					return err
				}
				if _, err := r.run(ctx, "fsfreeze --freeze /disk"); err != nil { // This stops the guest's counter.
					return err
				}
				writers[i].device, writers[i].ask = "/dev/vda", func(ctx context.Context, arguments string) (string, error) {
					answer, _, err := r.order(ctx, "do rate /init "+arguments, "RATE ")
					return answer, err
				}
			}
			err := errors.Join(guests[1].protect(ctx), guests[2].copyDirectly(ctx, "10809", startMirror), guests[3].copyDirectly(ctx, "10810", startQuorum))
			if err != nil {
				return err
			}
			err = b.compareWriters(ctx, devices, writers)
			if node, lookErr := guests[1].currentOn(ctx); err == nil && node == "" {
				return errors.Join(lookErr, errors.New("the replica did not stay current"))
			}
			return err
		})
	})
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

// The scripts of copyDirectly. Their arguments are a directory, an address, a port and the server's ID.
const (
	writeKey   = `mkdir -p "$0"; echo qemu:00112233445566778899aabbccddeeff >"$0/keys.psk"; chmod -R a+rX "$0"; `
	serveQCOW2 = writeKey + `qemu-img create -q -f qcow2 -o extended_l2=on,cluster_size=128k "$0/disk" 4G
qemu-io -c 'write -q 1G 16M' "$0/disk"
qemu-nbd --fork --object "tls-creds-psk,id=tls,endpoint=server,dir=$0" --tls-creds tls -b "$1" -p "$2" \
	-f qcow2 --cache=directsync "$0/disk" >/dev/null 2>&1`
	connectTarget = writeKey + `server=$3
qmp() { virsh qemu-monitor-command "$server" "{\"execute\":\"$1\",\"arguments\":{$2}}" | tee /dev/stderr | grep '"return"'; }
disk() { qmp query-block "" 2>/dev/null | grep -o "\"$1\":\"[^\"]*\"" | head -n 1 | cut -d'"' -f4; }
qmp object-add '"qom-type":"tls-creds-psk","id":"tls","endpoint":"client","dir":"'$0'"'
qmp blockdev-add '"driver":"nbd","node-name":"direct","tls-creds":"tls","server":{"type":"inet","host":"'$1'","port":"'$2'"}'
`
	startMirror = `qmp blockdev-mirror '"job-id":"direct","device":"'$(disk node-name)'","target":"direct","sync":"none","copy-mode":"write-blocking"'`

	// A quorum allows no other writer, so it gets the disk only after the device has left that. It reads from its first child.
	startQuorum = `own=$(disk node-name)
qmp blockdev-add '"driver":"quorum","node-name":"both","vote-threshold":1,"read-pattern":"fifo","children":["direct"]'
qmp qom-set '"path":"'$(disk qdev)'","property":"drive","value":"both"'
for change in '"node":"'$own'"' '"child":"children.0"' '"node":"direct"'; do qmp x-blockdev-change '"parent":"both",'$change; done`
)

// copyDirectly sends the root disk's writes to another host too, without Kilonova's daemons in between.
func (r *replicated) copyDirectly(ctx context.Context, port, start string) error {
	to := r.other(r.home)
	dir := filepath.Join(to.Host.DataDir(), "direct-"+port)
	if _, err := to.Host.Run(ctx, "sh", "-ec", serveQCOW2, dir, to.Host.Address(), port); err != nil {
		return err
	}
	_, err := r.home.Host.Run(ctx, "sh", "-ec", connectTarget+start, dir, to.Host.Address(), port, r.id)
	return err
}
