package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
	"github.com/kilonova/kilonova/virt/libvirt/scratch"
	"github.com/kilonova/kilonova/virt/nbd"
)

// During a backup, each disk of a running guest has these block nodes:
//
//	device ────► filter ──► pad ──► (the mirror's filter) ──► the disk
//	              ▲   └───► scratch ──► this daemon ──► a scratch file
//	export ──► snapshot
//
// The name of each node is one of these prefixes and the disk's number in the request.
const (
	backupNodePrefix = "kn-backup-"

	snapshotNode = backupNodePrefix + "snapshot-" // shows the disk as it was at the moment
	filterNode   = backupNodePrefix + "filter-"   // copies a block to scratch before its first write
	scratchNode  = backupNodePrefix + "scratch-"

	// padNode only passes requests on. The filter keeps a bitmap on the node below it, and QEMU 7.2
	// aborts if that node is a mirror's filter and the mirror ends.
	padNode = backupNodePrefix + "pad-"
)

// copyTimeoutSeconds is how long a guest's write waits for the scratch before QEMU breaks the
// snapshot instead. Some QEMU versions keep it in 32 bits of nanoseconds, which leaves 3.4 s of it.
const copyTimeoutSeconds = 12

// The names of the sockets. That of a scratch is followed by the disk's number.
const (
	exportSocket  = "backup"
	scratchSocket = "scratch-"
)

type qmpObject = map[string]any

// backupFilter is one disk that is read through the guest's QEMU.
type backupFilter struct {
	virt.BackupDisk
	number int
	view   diskView
	out    *virt.DiskReader

	device  blockDevice
	base    blockNode // the top one of libvirt's nodes
	scratch *scratch.File
	image   []virt.Extent // where the disk's base image may hold data

	earlier changes.Record // of the QEMU processes before this one, if base continues it
}

func (f *backupFilter) node(prefix string) string { return prefix + strconv.Itoa(f.number) }

// pad describes the pad node. Without "discard", a node would silently drop the guest's discards.
func (f *backupFilter) pad() qmpObject {
	return qmpObject{"driver": "raw", "node-name": f.node(padNode), "file": f.device.node, "discard": "unmap"}
}

// baseNode finds the top one of libvirt's nodes of a disk. Newer versions of libvirt give a raw disk
// no format node.
func baseNode(nodes []blockNode, disk diskView) (blockNode, error) {
	for _, layer := range []string{"format", "storage"} {
		name := "libvirt-" + disk.Source.Index + "-" + layer
		if i := slices.IndexFunc(nodes, func(n blockNode) bool { return n.Name == name }); i >= 0 {
			return nodes[i], nil
		}
	}
	return blockNode{}, fmt.Errorf("QEMU has no block node for disk %s", disk.id())
}

// backupSocket returns the path of a socket as QEMU sees it. AppArmor allows a guest such names.
func backupSocket(id cluster.InstanceID, name string) string {
	return filepath.Join(migrationDir, name+".tunnelmigrate.dest."+namePrefix+string(id))
}

// withShortPath calls f with a path of a socket that fits into a socket address, wherever this
// process sees QEMU's directory.
func (d *Driver) withShortPath(socket string, f func(path string) error) error {
	dir, err := os.Open(d.seen(filepath.Dir(socket)))
	if err != nil {
		return err
	}
	defer dir.Close()
	return f(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(socket)))
}

// change sends a command that changes QEMU. Once it is sent, it is awaited even if ctx ends:
// otherwise it could take effect after the cleanup.
func (s *backupSession) change(ctx context.Context, command string, arguments qmpObject) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return s.driver.qmp(context.WithoutCancel(ctx), s.domain.dom, command, arguments, nil)
}

// prepareFilters does everything that can be done before the moment. The guest's writes do not
// pass through the filters yet.
func (s *backupSession) prepareFilters(ctx context.Context, filters []*backupFilter) error {
	if len(filters) == 0 {
		return nil
	}
	d, dom := s.driver, s.domain.dom
	at, err := d.store.at(s.id)
	if err != nil {
		return err
	}
	socket := backupSocket(s.id, exportSocket)
	if err := d.markBackupNodes(s.id); err != nil {
		return err
	}
	devices, err := d.blockDevices(ctx, dom)
	if err != nil {
		return err
	}
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil {
		return err
	}
	for _, f := range filters {
		f.device = devices[f.ID]
		if f.base, err = baseNode(nodes, f.view); err == nil {
			err = s.prepareFilter(ctx, f, at)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", f.ID, err)
		}
	}
	return s.change(ctx, "nbd-server-start", qmpObject{"addr": qmpObject{"type": "unix", "data": qmpObject{"path": socket}}})
}

// markBackupNodes is called before QEMU gets a node or a server that cleanUpBackup must remove.
func (d *Driver) markBackupNodes(id cluster.InstanceID) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	// The marker need not outlive the host, so it is not synced.
	return errors.Join(os.WriteFile(at.backup(), nil, 0o600),
		openToQEMU(d.seen(migrationDir), d.seen(qemuOwned)), removeFile(d.seen(backupSocket(id, exportSocket))))
}

// checkTop refuses a disk above which no filter can be put.
func (s *backupSession) checkTop(f *backupFilter) error {
	if err := s.driver.store.checkNotMoving(s.id, f.ID); err != nil {
		return err
	}
	if !slices.Contains([]string{f.base.Name, aheadNode(aheadSwitch, f.ID), nodeOf(mirrorFilter, f.ID), recordNode(recordHead, f.ID)}, f.device.node) {
		return fmt.Errorf("its top block node %q is not one that Kilonova knows", f.device.node)
	}
	return nil
}

func (s *backupSession) prepareFilter(ctx context.Context, f *backupFilter, at place) error {
	if err := s.checkTop(f); err != nil {
		return err
	}
	f.image = imageData(ctx, f.view, f.device.size)
	if err := s.trackChanges(ctx, f); err != nil {
		return err
	}
	if err := s.addScratch(ctx, f, at); err != nil {
		return err
	}
	return s.addFilter(ctx, f, qmpObject{"on-cbw-error": "break-snapshot", "cbw-timeout": copyTimeoutSeconds})
}

// addFilter adds the pad, and a filter with these options whose target is the scratch node.
func (s *backupSession) addFilter(ctx context.Context, f *backupFilter, options qmpObject) error {
	err := s.change(ctx, "blockdev-add", f.pad())
	if err != nil && f.device.node != f.base.Name { // The mirror may have ended just now.
		if nodes, lookErr := s.driver.namedNodes(ctx, s.domain.dom); lookErr == nil && !hasBlockNode(nodes, f.device.node) {
			f.device.node = cmp.Or(belowFilters(nodes, f.ID), f.base.Name)
			err = s.change(ctx, "blockdev-add", f.pad())
		}
	}
	if err != nil {
		return err
	}
	maps.Copy(options, qmpObject{
		"driver": "copy-before-write", "node-name": f.node(filterNode), "discard": "unmap",
		"file": f.node(padNode), "target": f.node(scratchNode),
	})
	return s.change(ctx, "blockdev-add", options)
}

// imageData returns where the base image of a disk may hold data: everywhere, unless it is known
// better. The snapshot node describes only the overlay.
func imageData(ctx context.Context, disk diskView, size int64) []virt.Extent {
	if backing := disk.Backing; backing.Source.File != "" {
		if image, err := nbd.Open(ctx, nbd.Source{Path: backing.Source.File, Format: backing.Format.Type}); err == nil {
			defer image.Close()
			return image.Data
		}
	}
	return []virt.Extent{{Length: size}}
}

// addScratch gives QEMU a node that is backed by a scratch file of this process. A confined QEMU
// could not open the file itself, and would keep filling it after this process has died.
func (s *backupSession) addScratch(ctx context.Context, f *backupFilter, at place) error {
	file, err := scratch.Create(at.dir, f.device.size, func(err error) {
		s.cancel(fmt.Errorf("%w: cannot keep the blocks that the guest overwrites: %w", virt.ErrBackupInterrupted, err))
	})
	if err != nil {
		return fmt.Errorf("create scratch file: %w", err)
	}
	f.scratch = file
	node, unlink, err := s.serveQEMU(ctx, f, func(conn net.Conn) { nbd.ServeScratch(conn, file, f.device.size) })
	s.scratch = append(s.scratch, func() { file.Close() })
	if err != nil {
		return err
	}
	defer unlink()
	node["node-name"] = f.node(scratchNode)
	return s.change(ctx, "blockdev-add", node)
}

// serveQEMU serves one connection until the session ends. It returns the options of the node that
// makes it. The caller calls unlink once it has added that node.
func (s *backupSession) serveQEMU(ctx context.Context, f *backupFilter, serve func(net.Conn)) (node qmpObject, unlink func(), err error) {
	socket := backupSocket(s.id, f.node(scratchSocket))
	listener, err := s.driver.listenForQEMU(ctx, socket)
	if err != nil {
		return nil, nil, err
	}
	serving, stop := context.WithCancel(context.Background())
	served := make(chan struct{})
	go func() {
		defer close(served)
		conn, err := listener.Accept()
		listener.Close()
		if err == nil {
			defer context.AfterFunc(serving, func() { conn.Close() })()
			serve(conn)
		}
	}()
	s.scratch = append(s.scratch, func() {
		listener.Close()
		stop()
		<-served
	})
	node = qmpObject{"driver": "nbd", "server": qmpObject{"type": "unix", "path": socket}}
	return node, func() { os.Remove(s.driver.seen(socket)) }, nil
}

// listenForQEMU listens on a socket that belongs to QEMU's user. The caller removes its file.
func (d *Driver) listenForQEMU(ctx context.Context, socket string) (listener *net.UnixListener, err error) {
	user, err := d.jail(ctx)
	if err != nil {
		return nil, err
	}
	if err := removeFile(d.seen(socket)); err != nil {
		return nil, err
	}
	err = d.withShortPath(socket, func(path string) error {
		listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path})
		return err
	})
	if err != nil {
		return nil, err
	}
	listener.SetUnlinkOnClose(false)
	if err := user.give(d.seen(socket)); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return listener, nil
}

// insert routes the guest's writes through the filter. The snapshot shows the disk as it is now.
func (s *backupSession) insert(ctx context.Context, f *backupFilter) error {
	err := s.change(ctx, "qom-set", qmpObject{"path": f.device.path, "property": "drive", "value": f.node(filterNode)})
	if err != nil && f.view.Shareable != nil {
		// The filter takes QEMU's lock against other writers, whose writes it would not see.
		return fmt.Errorf("disk %s cannot be read at one moment while another server can write to it: %w", f.ID, err)
	}
	return err
}

// export connects to the snapshot of a disk, and reads its data ranges and changed ranges.
func (s *backupSession) export(ctx context.Context, f *backupFilter) error {
	node := f.node(snapshotNode)
	if err := s.change(ctx, "blockdev-add", qmpObject{"driver": "snapshot-access", "node-name": node, "file": f.node(filterNode)}); err != nil {
		return err
	}
	bitmap, err := s.copyChanges(ctx, f)
	if err != nil {
		return err
	}
	export := qmpObject{"type": "nbd", "id": node, "name": node, "node-name": node}
	if bitmap != "" {
		export["bitmaps"] = []string{bitmap}
	}
	if err := s.change(ctx, "block-export-add", export); err != nil {
		return err
	}
	var client *nbd.Client
	err = s.driver.withShortPath(backupSocket(s.id, exportSocket), func(path string) error {
		client, err = nbd.Dial(ctx, path, node, bitmap)
		return err
	})
	if err != nil {
		return err
	}
	s.readers = append(s.readers, client)
	reader := newSnapshotReader(client, f.scratch)
	f.out.ReaderAt, f.out.Size = sessionReader{s, reader}, client.Size()
	if f.out.Data, err = reader.data(ctx, f.image); err != nil {
		return err
	}
	if s.request.Snapshot && f.Secret != nil && f.view.Source.File != "" {
		if err := reader.describeContainer(f.view.Source.File, f.out); err != nil {
			return err
		}
	}
	if bitmap != "" {
		if f.out.Changed, err = client.Changed(ctx, bitmap); err != nil {
			return explainSnapshotError(err)
		}
		written, _ := f.earlier.Since(bitmapName(s.request.Series, f.Since))
		f.out.Changed, f.out.ChangesKnown = union(f.out.Changed, written.Extents(f.out.Size)), true
	}
	return nil
}
