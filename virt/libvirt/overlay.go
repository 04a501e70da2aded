package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// This file runs a guest on qcow2 overlays whose backing files this daemon serves over NBD.

const (
	overlayPrefix = diskPrefix + "overlay-" // and the disk's ID; see place.disk for the beginning
	overlaySocket = "restore"
)

var _ virt.Overlays = (*Driver)(nil)

// overlayFile is the path of an overlay. Empty files beside it record how far its merge has come.
type overlayFile string

func (p place) overlay(epoch uint64, id virt.DiskID) overlayFile {
	return overlayFile(filepath.Join(p.disks(epoch), overlayPrefix+filepath.Base(string(id))))
}

// merging exists once a merge may have changed the disk. It is renamed to merged when the guest has
// switched, and that stays: a missing overlay alone must never pass for a merged one.
func (o overlayFile) merging() string { return string(o) + ".merging" }
func (o overlayFile) merged() string  { return string(o) + ".merged" }

// exportName includes the epoch, so that the guest of an abandoned restore never reads another backup.
func exportName(epoch uint64, id virt.DiskID) string {
	return strconv.FormatUint(epoch, 10) + "-" + string(id)
}

// CreateOverlays implements virt.Overlays.
func (d *Driver) CreateOverlays(ctx context.Context, id cluster.InstanceID, epoch uint64, disks []virt.Overlay) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	n, err := ask(ctx, d.rpc, "get version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	if err != nil {
		return err
	}
	if v := (qemuVersion{int(n / 1_000_000), int(n / 1000 % 1000), int(n % 1000)}); !v.copiesWhole() && !d.cfg.AssumeMirrorFix {
		return &virt.OverlayRefusal{Reason: fmt.Sprintf("QEMU %d.%d.%d may lose writes when it copies the disk of a running guest", v[0], v[1], v[2])}
	}
	if err := errors.Join(at.make(epoch), durable.SyncDir(at.dir), durable.SyncDir(d.store.root)); err != nil {
		return err
	}
	for _, o := range disks {
		uri := "nbd+unix:///" + exportName(epoch, o.Disk) + "?socket=" + backupSocket(id, overlaySocket)
		if err := disk.CreateOverlayOn(ctx, string(at.overlay(epoch, o.Disk)), uri, o.Bytes); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// ServeOverlays implements virt.Overlays.
func (d *Driver) ServeOverlays(ctx context.Context, id cluster.InstanceID, epoch uint64, disks []virt.Overlay) (stop func(), err error) {
	if _, err := parseID(id); err != nil {
		return nil, err
	}
	if err := openToQEMU(d.seen(migrationDir), d.seen(qemuOwned)); err != nil {
		return nil, err
	}
	socket := backupSocket(id, overlaySocket)
	listener, err := d.listenForQEMU(ctx, socket)
	if err != nil {
		return nil, fmt.Errorf("serve the backup of %s: %w", id, err)
	}
	exports := map[string]nbd.Export{}
	for _, o := range disks {
		exports[exportName(epoch, o.Disk)] = nbd.Export{Disk: o.Backup, Size: o.Bytes}
	}
	serving, cancel := context.WithCancel(context.Background())
	served := make(chan struct{})
	go func() {
		defer close(served)
		nbd.ServeExports(serving, listener, exports)
	}()
	stop = func() {
		_ = removeFile(d.seen(socket)) // One that stays refuses connections.
		cancel()
		<-served
	}
	if err := d.endOverlayMerge(ctx, id); err != nil {
		stop()
		return nil, err
	}
	if err := d.reconnectOverlays(ctx, id); err != nil && !errors.Is(err, virt.ErrNotRunning) && !errors.Is(err, virt.ErrNotFound) {
		d.log.Warn("failed to reconnect a guest to its backup, it will do so itself after some pauses", "instance", id, "err", err)
	}
	return stop, nil
}

// reconnectOverlays has a guest that has lost the previous daemon connect again. QEMU notices the loss at
// one request and begins to connect at the next, and both fail (block/nbd.c). These two ask for the block
// status, which needs no target. As requests of the guest they would each pause it, on each disk.
func (d *Driver) reconnectOverlays(ctx context.Context, id cluster.InstanceID) error {
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return err
	}
	if f, err := d.fit(ctx, id); err != nil || !slices.ContainsFunc(f.live.Disks, diskView.isOverlay) {
		return err
	}
	nodes, err := d.namedNodes(ctx, dom)
	for _, n := range slices.Concat(nodes, nodes) {
		if err == nil && strings.HasPrefix(n.File, "nbd") && strings.HasSuffix(n.Name, "-storage") {
			err = d.qmp(ctx, dom, "human-monitor-command", qmpObject{"command-line": "qemu-io " + n.Name + ` "alloc 0 512"`}, nil)
		}
	}
	return err
}

func (v diskView) isOverlay() bool {
	return strings.HasPrefix(filepath.Base(v.Source.File), overlayPrefix)
}

// pendingOverlays returns those of a guest's overlays that are not merged yet.
func pendingOverlays(g virt.Guest, at place) (pending []virt.DiskID, err error) {
	for _, id := range g.Overlays {
		o := at.overlay(g.DiskEpoch, id)
		there, err := exists(string(o)) // It is removed only after the other file has appeared.
		merged, mergedErr := exists(o.merged())
		switch err = errors.Join(err, mergedErr); {
		case err != nil:
			return nil, err
		case merged:
		case there:
			pending = append(pending, id)
		default:
			return nil, fmt.Errorf("the overlay %s with its writes is missing: mount its file system and hard-reboot the server, "+
				"or cancel the restore", o)
		}
	}
	return pending, nil
}

// renderOverlay is renderDisk for a disk that is still an overlay. Any I/O error pauses the guest.
func renderOverlay(l laidDisk, g virt.Guest, p platform, at place) libvirtxml.DomainDisk {
	// The disk that the overlay is merged into keeps its cache mode.
	buffered := l.Buffered || l.needsStablePages(p)
	l.path, l.format = string(at.overlay(g.DiskEpoch, l.ID)), string(disk.QCOW2)
	l.RBD, l.Block, l.SharedStorage = nil, false, false
	d := renderDisk(l, p)
	if d.Driver.ErrorPolicy = "stop"; buffered {
		setCache(&d, "writeback")
	}
	d.BackingStore = &libvirtxml.DomainDiskBackingStore{
		Format: &libvirtxml.DomainDiskFormat{Type: string(disk.Raw)},
		Source: &libvirtxml.DomainDiskSource{Network: &libvirtxml.DomainDiskSourceNetwork{
			Protocol: "nbd", Name: exportName(g.DiskEpoch, l.ID),
			Hosts: []libvirtxml.DomainDiskSourceHost{{Transport: "unix", Socket: backupSocket(g.Stamp.Instance, overlaySocket)}},
		}},
		BackingStore: &libvirtxml.DomainDiskBackingStore{},
	}
	return d
}

// checkOverlays postpones the start of a domain whose definition has an overlay that was merged
// meanwhile, or whose backup is not served yet.
func (d *Driver) checkOverlays(ctx context.Context, dom rpc.Domain, defined []diskView) error {
	overlays := slices.DeleteFunc(slices.Clone(defined), func(v diskView) bool { return !v.isOverlay() })
	if len(overlays) == 0 {
		return nil
	}
	if on, err := d.active(ctx, dom); err != nil || on {
		return err
	}
	id := instanceID(dom.UUID)
	for _, v := range overlays {
		if merged, err := exists(overlayFile(v.Source.File).merged()); err != nil || merged {
			return errors.Join(err, d.store.requireBuild(id), fmt.Errorf("%w: its definition must be built again after a restore", virt.ErrUnavailable))
		}
	}
	err := d.withShortPath(backupSocket(id, overlaySocket), func(path string) error {
		conn, err := net.Dial("unix", path)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		return fmt.Errorf("%w: its backup is not served yet", virt.ErrUnavailable)
	}
	return nil
}
