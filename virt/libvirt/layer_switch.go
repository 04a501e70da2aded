package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// liveLayers returns a disk of a running guest, and the layers that libvirt has given it.
func (d *Driver) liveLayers(ctx context.Context, dom rpc.Domain, id virt.DiskID) (diskView, virt.BlockLayers, error) {
	text, err := ask(ctx, d.rpc, "read definition", func(l *rpc.Libvirt) (string, error) { return l.DomainGetXMLDesc(dom, 0) })
	if err != nil {
		return diskView{}, nil, err
	}
	var whole libvirtxml.Domain
	view, err := parseView(text)
	if err == nil {
		err = xml.Unmarshal([]byte(text), &whole)
	}
	i := slices.IndexFunc(view.Disks, func(v diskView) bool { return v.id() == id })
	switch {
	case err != nil:
		return diskView{}, nil, err
	case view.Number == "":
		return diskView{}, nil, virt.ErrNotRunning
	case i < 0:
		return diskView{}, nil, fmt.Errorf("disk %s: %w", id, virt.ErrNotFound)
	}
	return view.Disks[i], layersOf(&whole.Devices.Disks[i]), nil
}

// prepareLayers does what can be done for BackupRequest.Layers before the moment.
func (s *backupSession) prepareLayers(ctx context.Context, _ []*backupFilter) error {
	if !s.domain.on {
		return nil
	}
	d := s.driver
	for _, l := range s.request.Layers {
		disk, layers, err := d.liveLayers(ctx, s.domain.dom, l.Disk)
		if err == nil {
			err = d.store.checkNotMoving(s.id, l.Disk)
		}
		if err != nil {
			return err
		}
		if disk.Source.Dev != l.Parent {
			return fmt.Errorf("%w: the guest has another layer of disk %s open than its pool names", virt.ErrUnavailable, l.Disk)
		}
		volume, err := d.store.volumeOf(s.id, disk)
		if err == nil { // libvirt changes the definition too if that has the same top layer.
			defined, _ := s.domain.defined.disk(l.Disk)
			other, _ := d.store.volumeOf(s.id, defined)
			if layers = append(layers, l.Path); other == volume {
				layers = append(layers, defined.Source.Dev)
			}
			err = d.store.recordLayers(s.id, l.Disk, volume, layers, false)
		}
		if err == nil { // A bitmap would stay on the parent, and see no further write.
			err = d.forgetChanges(ctx, s.domain.dom, func(one virt.DiskID) bool { return one == l.Disk })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// switchLayers has QEMU flush the disks and continue on their new layers, all or none.
func (s *backupSession) switchLayers(ctx context.Context) error {
	if !s.domain.on || len(s.request.Layers) == 0 {
		return nil
	}
	snapshot := libvirtxml.DomainSnapshot{Disks: &libvirtxml.DomainSnapshotDisks{}}
	for _, v := range s.domain.live.Disks {
		disk := libvirtxml.DomainSnapshotDisk{Name: v.Target.Dev, Snapshot: "no"}
		if i := slices.IndexFunc(s.request.Layers, func(l virt.Layer) bool { return l.Disk == v.id() }); i >= 0 {
			disk.Snapshot, disk.Driver = "external", &libvirtxml.DomainDiskDriver{Type: "qcow2"}
			disk.Source = &libvirtxml.DomainDiskSource{Block: &libvirtxml.DomainDiskSourceBlock{Dev: s.request.Layers[i].Path}}
		}
		snapshot.Disks.Disks = append(snapshot.Disks.Disks, disk)
	}
	text, err := snapshot.Marshal()
	if err != nil {
		return err
	}
	const flags = rpc.DomainSnapshotCreateDiskOnly | rpc.DomainSnapshotCreateReuseExt | rpc.DomainSnapshotCreateNoMetadata | rpc.DomainSnapshotCreateAtomic
	defer s.driver.views.forget(s.id)
	// A call that was abandoned could switch to a layer that is being removed.
	return tell(context.WithoutCancel(ctx), s.driver.rpc, "switch to new layers", func(l *rpc.Libvirt) error {
		_, err := l.DomainSnapshotCreateXML(s.domain.dom, text, uint32(flags))
		return err
	})
}

func (s *backupSession) finishLayers(ctx context.Context, _ []*backupFilter) error {
	for _, l := range s.request.Layers {
		if s.domain.on {
			s.driver.keepClusters(ctx, s.domain.dom, l.Disk)
		}
	}
	return nil
}

// keepClusters has a top layer ignore discards, which libvirt cannot change for a running guest. QEMU reuses
// freed clusters only in part, so the layer would outgrow its device.
func (d *Driver) keepClusters(ctx context.Context, dom rpc.Domain, id virt.DiskID) {
	if err := d.ignoreDiscards(ctx, dom, id); err != nil {
		d.log.Warn("failed to turn off discards of a qcow2 layer, which may fill up before the server's next start", "domain", dom.Name, "disk", id, "err", err)
	}
}

func (d *Driver) ignoreDiscards(ctx context.Context, dom rpc.Domain, id virt.DiskID) error {
	disk, layers, err := d.liveLayers(ctx, dom, id)
	if err != nil || len(layers) < 2 {
		return err
	}
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil {
		return err
	}
	node := "libvirt-" + disk.Source.Index + "-"
	disk.Source.Index = disk.Backing.Index
	backing, err := baseNode(nodes, disk)
	if err != nil {
		return err
	}
	return d.qmp(ctx, dom, "blockdev-reopen", qmpObject{"options": []qmpObject{{ // All but the last must be as libvirt has set them.
		"driver": "qcow2", "node-name": node + "format", "file": node + "storage", "backing": backing.Name,
		"cache": qmpObject{"direct": true, "no-flush": false}, "read-only": false, "discard": "ignore",
	}}}, nil)
}
