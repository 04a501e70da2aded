package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

const movedNamespace = "https://github.com/kilonova/kilonova/moved/1"

// movedDisks lists the own disks that have become volumes since the domain was built. A running
// guest's aliases cannot change, so the list is in its metadata, which follows a save or a migration.
type movedDisks struct {
	XMLName xml.Name    `xml:"moved"`
	Disks   []movedDisk `xml:"disk"`
}

type movedDisk struct {
	Alias  string      `xml:"alias,attr"`
	Volume virt.DiskID `xml:"volume,attr"`
}

// diskOf returns the ID of the disk that has an alias.
func (m movedDisks) diskOf(alias string) virt.DiskID {
	for _, d := range m.Disks {
		if d.Alias == alias {
			return d.Volume
		}
	}
	return diskOfAlias(alias)
}

// element renders the list for a definition, or returns "" if it is empty.
func (m movedDisks) element() string {
	if len(m.Disks) == 0 {
		return ""
	}
	var text strings.Builder
	for _, d := range m.Disks {
		fmt.Fprintf(&text, `<disk alias="%s" volume="%s"/>`, html.EscapeString(d.Alias), html.EscapeString(string(d.Volume)))
	}
	return `<moved:moved xmlns:moved="` + movedNamespace + `">` + text.String() + `</moved:moved>`
}

// withMoves gives the disks that have become volumes their new IDs.
func (v domainView) withMoves() domainView {
	for i, d := range v.Disks {
		if id := v.Metadata.Moved.diskOf(d.Alias.Name); id != d.id() {
			v.Disks[i].movedTo = id
		}
	}
	return v
}

func (d *Driver) movedDisks(ctx context.Context, dom rpc.Domain) (m movedDisks, err error) {
	text, err := ask(ctx, d.rpc, "read metadata", func(l *rpc.Libvirt) (string, error) {
		return l.DomainGetMetadata(dom, int32(rpc.DomainMetadataElement), rpc.OptString{movedNamespace}, 0)
	})
	if hasCode(err, rpc.ErrNoDomainMetadata) {
		return m, nil
	}
	if err == nil {
		err = xml.Unmarshal([]byte(text), &m)
	}
	return m, err
}

// becomeVolume gives an own disk the ID and the size of the volume that the guest now has open.
func (m *diskMove) becomeVolume(ctx context.Context) error {
	if m.Disk == m.Volume {
		return nil
	}
	d, alias := m.driver, madePrefix+string(m.Disk)
	size, err := d.capacity(ctx, m.dom, m.Device)
	if err == nil && int64(size) < m.Bytes && m.Block {
		var release func()
		if _, release, err = d.openBlock(ctx, m.Target, virt.BlockUse{Write: true}); err == nil {
			defer release()
		} else {
			err = fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
		}
	}
	if err == nil && int64(size) < m.Bytes {
		err = tell(ctx, d.rpc, "resize disk", func(l *rpc.Libvirt) error {
			return l.DomainBlockResize(m.dom, m.Device, uint64(m.Bytes), rpc.DomainBlockResizeBytes)
		})
		if err == nil {
			err = m.onTargetFile(ctx, syncFile)
		}
	}
	if err != nil {
		return err
	}
	moved, err := d.movedDisks(ctx, m.dom)
	if err != nil {
		return err
	}
	if moved.diskOf(alias) != m.Volume {
		moved.Disks = append(moved.Disks, movedDisk{alias, m.Volume})
	}
	text, err := xml.Marshal(moved)
	if err != nil {
		return err
	}
	return tell(ctx, d.rpc, "set metadata", func(l *rpc.Libvirt) error {
		return l.DomainSetMetadata(m.dom, int32(rpc.DomainMetadataElement), rpc.OptString{string(text)},
			rpc.OptString{"moved"}, rpc.OptString{movedNamespace}, rpc.DomainAffectLive|rpc.DomainAffectConfig)
	})
}

// RemoveMovedDisk implements virt.DiskMover.
func (d *Driver) RemoveMovedDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, disk virt.DiskID) error {
	at, err := d.store.at(id)
	if err != nil || !madePattern.MatchString(string(disk)) {
		return fmt.Errorf("%q is not an own disk of %s", disk, id)
	}
	f, err := d.fit(ctx, id)
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return err
	}
	path := at.disk(epoch, disk)
	if has, _ := f.live.disk(disk); f.on && has.Source.File == path {
		return fmt.Errorf("the guest of %s still uses %s", id, path)
	}
	if err = removeFile(path); err == nil {
		err = durable.SyncDir(at.disks(epoch))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
