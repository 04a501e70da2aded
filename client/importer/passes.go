package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// A warm volume's importVersionKey is "warm-SIZE", which is also the source of its import in the
// cluster. After the last pass, a slash and the disk's version follow.
const warmVersionPrefix = "warm-"

func warmVersion(d vmimport.Disk) string { return fmt.Sprint(warmVersionPrefix, d.Bytes) }

func diskVersion(d vmimport.Disk) string { return shortHash(d.Version, fmt.Sprint(d.Bytes)) }

func copiedVersion(d vmimport.Disk) string { return warmVersion(d) + "/" + diskVersion(d) }

func (p *importPlan) finalVersion(d vmimport.Disk) string {
	return copiedVersion(d) + p.conversion.mark
}

// inPasses reports whether a machine's volumes are completed by lastPass.
func (b *Batch) inPasses(p *importPlan) bool {
	return p.conversion.wanted || slices.ContainsFunc(p.volumes, isWarmVolume)
}

func isWarmVolume(v volumes.Volume) bool {
	return strings.HasPrefix(v.Metadata[importVersionKey], warmVersionPrefix)
}

// warmDisk is a disk on its way into a volume. The volume is unusable until lastPass ends its import.
type warmDisk struct {
	volume volumes.Volume
	state  clusterapi.VolumeImport

	held      vmimport.Extents // where the volume may have data
	changes   vmimport.Extents // since the first pass; nil if they are not known
	untracked error            // why not

	read, sent int64 // bytes in the latest pass
}

// errVolumeComplete means that a volume's import has ended with other content than the disk's.
var errVolumeComplete = errors.New("the volume holds an earlier state of the disk")

// openWarmVolumes gives each disk a volume, and takes its import over from any earlier run.
func (b *Batch) openWarmVolumes(ctx context.Context, p *importPlan) error {
	w := p.warm
	var opened []volumes.Volume
	for i, disk := range p.Disks {
		var d warmDisk
		open := func(v volumes.Volume) error {
			d = warmDisk{volume: v, state: clusterapi.VolumeImport{Source: warmVersion(disk)}}
			if i > 0 {
				d.state.Beside = opened[0].ID
			}
			err := b.beginPass(ctx, &d)
			if err == nil && d.state.Done && (w.stopped == nil || v.Metadata[importVersionKey] != p.finalVersion(disk)) {
				return errVolumeComplete
			}
			return err
		}
		volumeType := cmp.Or(b.options.VolumeType, cluster.DefaultVolumeType)
		v, err := b.importDisk(ctx, p, i, volumeType, warmVersion(disk), open)
		if errors.Is(err, errVolumeComplete) {
			delete(v.Metadata, importVersionKey) // The plan shares the map, so the volume is replaced.
			v, err = b.importDisk(ctx, p, i, volumeType, warmVersion(disk), open)
		}
		if err == nil && !d.state.Done {
			var got sparse.DiskSummary
			got, err = callImport(ctx, b, &d, clusterapi.SummarizeImport, nil)
			d.held = vmimport.ExtentsOf(got.Data)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", terminal.OneLine(disk.Name), err)
		}
		if v.VolumeType != volumeType {
			b.Note("Volume %s gets its type only after the shutdown, which copies it once more.", v.Name)
		}
		opened, w.disks = append(opened, v), append(w.disks, d)
	}
	p.volumes = opened
	return nil
}

// callImport calls a route about the import of a disk. Those for its data need the pass.
func callImport[In, Out any](ctx context.Context, b *Batch, d *warmDisk, route clusterapi.Route[In, Out], in In) (out Out, err error) {
	l, err := b.Cluster()
	if err != nil {
		return out, err
	}
	if route.Path != clusterapi.UpdateImport.Path {
		route = route.With("pass", d.state.Pass)
	}
	return client.CallWith(ctx, l, route.At(d.volume.ID), in)
}

// beginPass ends the writes of earlier passes. Its empty write syncs what an interrupted one has
// left, which would otherwise compare as equal without being durable.
func (b *Batch) beginPass(ctx context.Context, d *warmDisk) error {
	d.state.After, d.state.Pass = d.state.Pass, rand.Text()
	got, err := callImport(ctx, b, d, clusterapi.UpdateImport, d.state)
	if d.state.Done = got.Done; err != nil || d.state.Done {
		return err
	}
	if err := awaitImportFile(ctx, b.Cloud, d.volume); err != nil {
		return err
	}
	_, err = callImport(ctx, b, d, clusterapi.WriteImport, nil)
	return err
}

// sendPass makes a volume equal to a disk's content, which it closes.
func (b *Batch) sendPass(ctx context.Context, d *warmDisk, size int64, content *vmimport.Content) error {
	differing := content.Differing(size, d.held, d.changes)
	var sent atomic.Int64
	bar := terminal.NewProgress(b.Notes, d.volume.Name, differing.Remaining(0))
	err := differing.Send(ctx, 0, vmimport.Target{
		Write: func(ctx context.Context, stream []byte) error {
			sent.Add(int64(len(stream)))
			_, err := callImport(ctx, b, d, clusterapi.WriteImport, stream)
			return err
		},
		Hashes: func(ctx context.Context, ranges []sparse.ByteRange) ([]byte, error) {
			got, err := callImport(ctx, b, d, clusterapi.SummarizeImport, ranges)
			return got.Hashes, err
		},
		Checkpoint: func(context.Context, int64) error { return nil }, // A later run compares instead.
		Progress:   bar.Add,
	})
	bar.Close()
	d.held, d.read, d.sent = content.Differing(size, d.held, nil).Data, differing.Remaining(0), sent.Load()
	return errors.Join(err, content.Close())
}

func (b *Batch) firstPass(ctx context.Context, p *importPlan, snapshot *vmimport.Snapshot) error {
	for _, disk := range p.Disks {
		if snapshot.Probe == nil {
			break
		}
		if err := snapshot.Probe(ctx, disk); errors.Is(err, vmimport.ErrLocked) {
			return fmt.Errorf("disk %s: %w; shut the machine down, and repeat the command without --warm", terminal.OneLine(disk.Name), err)
		} else if err != nil {
			return fmt.Errorf("disk %s: %w", terminal.OneLine(disk.Name), err)
		}
	}
	for i, disk := range p.Disks {
		content, err := snapshot.Open(ctx, disk)
		if err == nil {
			err = b.sendPass(ctx, &p.warm.disks[i], disk.Bytes, content)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", terminal.OneLine(disk.Name), err)
		}
	}
	return nil
}

// lastPass ends the volumes' imports only when all are complete and the source has stayed off.
func (b *Batch) lastPass(ctx context.Context, p *importPlan) error {
	if p.warm == nil {
		p.warm = &warmImport{stopped: p.Disks}
	}
	if p.warm.disks == nil {
		p.findConversion()
		if err := b.openWarmVolumes(ctx, p); err != nil {
			return err
		}
	}
	for i, disk := range p.Disks {
		if err := b.sendRest(ctx, &p.warm.disks[i], disk); err != nil {
			return fmt.Errorf("disk %s: %w", terminal.OneLine(disk.Name), err)
		}
	}
	if err := b.convert(ctx, p); err != nil {
		return err
	}
	return b.completeVolumes(ctx, p)
}

func (b *Batch) completeVolumes(ctx context.Context, p *importPlan) error {
	if p.Unchanged != nil {
		if err := p.Unchanged(ctx); err != nil {
			return err
		}
	}
	for i, disk := range p.Disks {
		d := &p.warm.disks[i]
		if d.state.Done {
			continue
		}
		p.volumes[i].Metadata[importVersionKey] = p.finalVersion(disk)
		err := b.Volume().Call(ctx, http.MethodPost, "volumes/"+d.volume.ID+"/metadata", attributes{"metadata": p.volumes[i].Metadata}, "", nil)
		if d.state.Done, d.state.Written = true, disk.Bytes; err == nil {
			_, err = callImport(ctx, b, d, clusterapi.UpdateImport, d.state)
		}
		if err != nil {
			return client.Doing("complete volume "+d.volume.Name, err)
		}
	}
	return nil
}

func (b *Batch) sendRest(ctx context.Context, d *warmDisk, disk vmimport.Disk) error {
	if d.state.Done || disk.Open == nil {
		return nil
	}
	if d.untracked != nil {
		b.Note("All of disk %s is compared by hashes: %v.", disk.Name, d.untracked)
	}
	if err := b.beginPass(ctx, d); err != nil {
		return err
	}
	content, err := disk.Open(ctx)
	if err == nil {
		err = b.sendPass(ctx, d, disk.Bytes, content)
	}
	if err == nil {
		b.Note("After the shutdown, %s of disk %s were read and %s were sent.", terminal.Bytes(d.read), disk.Name, terminal.Bytes(d.sent))
	}
	return err
}

// lastPassResult describes the last pass of each disk for a script.
func (w *warmImport) lastPassResult() (all []attributes) {
	for _, d := range w.disks {
		all = append(all, attributes{"volume_id": d.volume.ID, "tracked": d.changes != nil, "read_bytes": d.read, "sent_bytes": d.sent})
	}
	return all
}
