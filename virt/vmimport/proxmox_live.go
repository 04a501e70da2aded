package vmimport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	proxmoxRunDir = "/run/qemu-server/"
	qmeventd      = "/run/qmeventd.sock"
)

// liveProxmox reads a machine of this host from its QEMU, which works alike on every storage. It
// needs no snapshot: whatever the guest writes during the copy is in a dirty bitmap, and is read again.
//
// The bitmaps are in QEMU's memory. Proxmox runs QEMU with -no-shutdown, and qmeventd ends it after
// the guest's shutdown unless a backup holds it. The import holds it in the same way, for as long as
// it takes to read the bitmaps (register_qmeventd_handle and qmeventd.c in qemu-server).
type liveProxmox struct {
	LiveOptions
	path, vmid string
	disks      []Disk

	tracking bool
	hold     net.Conn
	changes  map[string]Extents // at the shutdown
	lost     error              // why there are none
}

// proxmoxNode is the top block node of a drive.
type proxmoxNode struct {
	Name    string                  `json:"node-name"`
	Bitmaps []struct{ Name string } `json:"dirty-bitmaps"`
}

func newLiveProxmox(m *Machine, path string) func(LiveOptions) Live {
	return func(o LiveOptions) Live {
		return &liveProxmox{LiveOptions: o, path: path, vmid: strings.TrimSuffix(filepath.Base(path), ".conf"), disks: m.Disks}
	}
}

func (l *liveProxmox) qmp(ctx context.Context, command string, arguments qmpObject, into any) error {
	return qmp(ctx, proxmoxRunDir+l.vmid+".qmp", command, arguments, into)
}

func (l *liveProxmox) socket(name string) string { return proxmoxRunDir + name + ".nbd" }

// nodes returns the node of each disk. "drive-scsi0" names the drive up to machine version 9, and then the node.
func (l *liveProxmox) nodes(ctx context.Context) (map[string]string, error) {
	var drives []struct {
		Device   string
		Inserted proxmoxNode
	}
	err := l.qmp(ctx, "query-block", nil, &drives)
	nodes := map[string]string{}
	for _, d := range drives {
		nodes[strings.TrimPrefix(cmp.Or(d.Device, d.Inserted.Name), "drive-")] = d.Inserted.Name
	}
	for _, d := range l.disks {
		if err == nil && nodes[d.Name] == "" {
			err = fmt.Errorf("its QEMU has no disk %s, or a job is using it", d.Name)
		}
	}
	return nodes, err
}

// settings fails if the machine is not this host's, as after a migration.
func (l *liveProxmox) settings() (map[string]string, error) {
	text, err := file{path: "/etc/pve/qemu-server/" + l.vmid + ".conf"}.text()
	if err != nil {
		return nil, fmt.Errorf("find the machine on this Proxmox host: %w", err)
	}
	s, _, err := proxmoxSettings(text)
	return s, err
}

func (l *liveProxmox) Plan(ctx context.Context) (WarmPlan, error) {
	plan := WarmPlan{Untracked: map[string]string{},
		Snapshot: "In place of a snapshot, the run adds dirty bitmaps and a read-only export to its QEMU, and removes them afterwards."}
	s, err := l.settings()
	if err != nil || s["lock"] != "" {
		return plan, cmp.Or(err, fmt.Errorf("it has the lock %q", s["lock"]))
	}
	for _, d := range l.disks {
		if isOn(proxmoxOptions(s[d.Name], "file")["snapshot"]) {
			return plan, fmt.Errorf("disk %s discards its changes at the shutdown", d.Name)
		}
		if _, found := resolved(qmeventd); !found {
			plan.Untracked[d.Name] = "qmeventd is not running"
		}
	}
	var version qemuVersion
	var threads []struct{}
	_, err = l.nodes(ctx)
	err = cmp.Or(err, l.qmp(ctx, "query-version", nil, &version), l.qmp(ctx, "query-iothreads", nil, &threads))
	if err == nil && len(threads) > 0 {
		err = version.checkIOThreads()
	}
	return plan, err
}

func (l *liveProxmox) Begin(ctx context.Context) (*Snapshot, error) {
	err := l.export(ctx, false)
	l.tracking = err == nil
	return &Snapshot{
		Open: func(ctx context.Context, d Disk) (*Content, error) {
			return openExport(ctx, l.socket(l.Name), d.Name, d)
		},
		End: func(ctx context.Context) error { l.renewHold(ctx); return l.stopServer(ctx, l.Name) },
	}, err
}

// export serves the disks read-only. It first adds their bitmaps or, at the end, freezes and serves those too.
func (l *liveProxmox) export(ctx context.Context, atEnd bool) error {
	nodes, err := l.nodes(ctx)
	if err == nil {
		err = l.qmp(ctx, "nbd-server-start", qmpObject{"addr": qmpObject{"type": "unix", "data": qmpObject{"path": l.socket(l.Name)}}}, nil)
	}
	if err == nil {
		err = os.Chmod(l.socket(l.Name), 0o600)
	}
	for _, d := range l.disks {
		command := "block-dirty-bitmap-add"
		export := qmpObject{"type": "nbd", "id": l.Name + "-" + d.Name, "node-name": nodes[d.Name], "name": d.Name, "writable": false}
		if atEnd {
			command, export["bitmaps"] = "block-dirty-bitmap-disable", []string{l.Name}
		}
		if err == nil {
			err = l.qmp(ctx, command, qmpObject{"node": nodes[d.Name], "name": l.Name}, nil)
		}
		if err == nil {
			err = l.qmp(ctx, "block-export-add", export, nil)
		}
	}
	return err
}

// stopServer stops QEMU's only NBD server if it listens on the socket of a run.
func (l *liveProxmox) stopServer(ctx context.Context, prefix string) error {
	sockets, _ := filepath.Glob(l.socket(prefix + "*"))
	for _, socket := range sockets {
		// It is not probed: a client in its handshake can crash QEMU when the server stops (CVE-2024-7409).
		if open, err := os.ReadFile("/proc/net/unix"); err != nil {
			return err
		} else if bytes.Contains(open, []byte(socket)) {
			if err := l.qmp(ctx, "nbd-server-stop", nil, nil); err != nil {
				return err
			}
		}
		_ = os.Remove(socket) // QEMU removes it, unless it is killed.
	}
	return nil
}

// renewHold is repeated, because the end of any backup ends all holds. Without one, only the tracking is lost.
func (l *liveProxmox) renewHold(ctx context.Context) {
	if l.hold == nil {
		l.hold, _ = dialBusy(ctx, qmeventd)
	}
	if l.hold != nil {
		if _, err := fmt.Fprintf(l.hold, `{"vzdump":{"vmid":%q}}`, l.vmid); err != nil {
			l.release()
		}
	}
}

func (l *liveProxmox) release() {
	if l.hold != nil {
		l.hold.Close()
		l.hold = nil
	}
}

// Shutdown goes through qm, which tells the HA manager. qm waits for QEMU's end, and so for Off.
func (l *liveProxmox) Shutdown(ctx context.Context) error {
	done := make(chan error, 1)
	go func() {
		_, err := control(ctx, "qm", "shutdown", l.vmid, "--timeout", "3600")
		done <- err
	}()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(pollEvery):
			_, _ = l.Off(ctx) // The caller asks again.
		}
	}
}

func (l *liveProxmox) Off(ctx context.Context) (bool, error) {
	if !proxmoxRuns(l.path, l.vmid) {
		l.release()
		s, err := l.settings()
		return err == nil && s["lock"] == "" && !l.cleaningUp() && !proxmoxRuns(l.path, l.vmid), err
	}
	var guest, backup struct{ Status string }
	if err := l.qmp(ctx, "query-status", nil, &guest); err != nil {
		return false, err
	}
	switch {
	case guest.Status != "shutdown":
		if l.changes = nil; l.tracking { // It may have been started again.
			l.renewHold(ctx)
		}
	case l.qmp(ctx, "query-backup", nil, &backup) == nil && backup.Status == "active": // The release would end it.
	case l.tracking:
		l.changes, l.lost = l.readBitmaps(ctx)
		l.tracking = false
		l.release()
	}
	return false, nil
}

// cleaningUp reports whether "qm cleanup" runs. It deactivates the volumes, and restarts a machine that reboots.
func (l *liveProxmox) cleaningUp() bool {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range all {
		if line, _ := os.ReadFile(path); bytes.Contains(line, []byte("qm\x00cleanup\x00"+l.vmid+"\x00")) {
			return true
		}
	}
	return false
}

func (l *liveProxmox) readBitmaps(ctx context.Context) (map[string]Extents, error) {
	if err := l.export(ctx, true); err != nil {
		return nil, err
	}
	all := map[string]Extents{}
	for _, d := range l.disks {
		c, err := nbd.Dial(ctx, l.socket(l.Name), d.Name, l.Name)
		if err != nil {
			return nil, err
		}
		changes, err := c.Changed(ctx, l.Name)
		if c.Close(); err != nil {
			return nil, err
		}
		all[d.Name] = append(Extents{}, changes...)
	}
	return all, nil
}

func (l *liveProxmox) Changes(_ context.Context, d Disk) (Extents, error) {
	if l.changes == nil {
		return nil, cmp.Or(l.lost, errors.New("QEMU was stopped or restarted, and its bitmap is lost"))
	}
	return l.changes[d.Name], nil
}

func (l *liveProxmox) Remove(ctx context.Context, prefix string) error {
	defer l.release()
	l.tracking = false
	if err := l.stopServer(ctx, prefix); err != nil || !proxmoxRuns(l.path, l.vmid) {
		return err
	}
	var nodes []proxmoxNode
	err := l.qmp(ctx, "query-named-block-nodes", nil, &nodes)
	for _, n := range nodes {
		for _, b := range n.Bitmaps {
			if strings.HasPrefix(b.Name, prefix) {
				err = errors.Join(err, l.qmp(ctx, "block-dirty-bitmap-remove", qmpObject{"node": n.Name, "name": b.Name}, nil))
			}
		}
	}
	return err
}

func (l *liveProxmox) Describe(ctx context.Context) (*Machine, error) {
	all, err := ReadFile(ctx, l.path, nil)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}
