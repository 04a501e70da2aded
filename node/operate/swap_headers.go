package operate

import (
	"context"
	"fmt"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// Each copy of an encrypted volume has its own key. After a live swap, the guest's mirror encrypts with
// the key of the source's file, and starts before that is a replica. So the destination fetches the
// file's header, in which the volume's passphrase protects the key, before the guest comes.

// maxHeader is larger than any LUKS header that QEMU or cryptsetup makes by default.
const maxHeader = 16 << 20

// encryptedIn lists the encrypted volumes that an instance takes along in a live swap.
func encryptedIn(view *cluster.View, in *cluster.Instance) (all []*cluster.Volume) {
	for v := range view.VolumesOf(in.ID) {
		if in.Swaps() && in.Op.Step == cluster.StepMigrating && v.Traits.Encrypted && view.VolumeLeaves(v, in) {
			all = append(all, v)
		}
	}
	return all
}

// volumePaths is an optional interface of Files.
type volumePaths interface {
	CopyPath(v *cluster.Volume, c cluster.ReplicaVolume) (string, error)
}

// exportHeaders opens the files of volumes, each as a disk that ends with its header.
func (s *Source) exportHeaders(volumes []*cluster.Volume) (disks []virt.ExportedDisk, err error) {
	for _, v := range volumes {
		d, err := s.openHeader(v)
		if err != nil {
			s.closeDisks(&exported{disks: disks})
			return nil, err
		}
		disks = append(disks, d)
	}
	return disks, nil
}

// openHeader needs no lock, because the guest cannot write to that part of the file.
func (s *Source) openHeader(v *cluster.Volume) (d virt.ExportedDisk, err error) {
	paths, able := s.files.(volumePaths)
	if !able {
		return d, virt.ErrUnsupported
	}
	path, err := paths.CopyPath(v, cluster.ReplicaVolume{Place: v.File.Place, Storage: v.Traits.Storage})
	if err != nil {
		return d, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return d, err
	}
	file, err := os.Open(path)
	return virt.ExportedDisk{ID: virt.DiskID(v.ID), Bytes: info.Size() - v.File.SizeGiB<<30, File: file, Close: file.Close}, err
}

// fetchHeaders keeps the source's headers for takeOverReplica.
func (d *Destination) fetchHeaders(ctx context.Context, view *cluster.View, in *cluster.Instance) error {
	if d.sources == nil || len(encryptedIn(view, in)) == 0 {
		return nil
	}
	disks, err := d.sources.Disks(ctx, in.Node, inName(in))
	if err != nil {
		return err
	}
	headers := virt.LUKSHeaders{}
	for _, disk := range disks {
		if disk.Bytes <= 0 || disk.Bytes > maxHeader {
			return fmt.Errorf("volume %s has a header of %d bytes", disk.ID, disk.Bytes)
		}
		header := make([]byte, disk.Bytes)
		if err := d.sources.Block(ctx, in.Node, inName(in), disk.ID, []peer.Extent{{Length: disk.Bytes}}, header); err != nil {
			return err
		}
		headers[virt.DiskID(disk.ID)] = header
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if set := d.streams[in.Op.ID]; set != nil {
		set.headers = headers
	}
	return nil
}
