package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file copies the data of a project's images and disks.

// disksAtOnce is how many disks the source saves or sends at the same time.
const disksAtOnce = 4

func (m *Move) copyImages(ctx context.Context, p *sourceProject) error {
	images, err := m.Image().Client()
	if err != nil {
		return err
	}
	for _, img := range p.Images {
		id, name := string(img.ID), cmp.Or(img.Name, string(img.ID))
		if m.copyOf(id).Done {
			continue
		}
		image, err := m.source.awaitImage(ctx, id, name, false)
		if err == nil {
			err = m.source.readImageData(ctx, image, "image "+name, func(data *imageReader) error {
				return imagedata.Upload(ctx, images, m.idHere(id), data).ExtractErr()
			})
		}
		if err != nil {
			return client.Doing("copy image "+terminal.OneLine(name), err)
		}
	}
	return nil
}

// diskCopy is a disk on its way from the source into a volume.
type diskCopy struct {
	sourceDisk
	saved *cluster.SavedVolume
}

// missingCopies returns the disks that have no complete copy.
func (m *Move) missingCopies(p *sourceProject) (all []*diskCopy) {
	for i, saved := range p.Volumes {
		if id := string(saved.ID); !m.copyOf(id).Done {
			c := &diskCopy{sourceDisk: p.disks[id], saved: &p.Volumes[i]}
			c.Name, c.imageName = cmp.Or(saved.Name, id), m.temporaryPrefix()+shortHash(id)
			all = append(all, c)
		}
	}
	return all
}

// temporaryPrefix begins the names of all that the move creates at the source.
func (m *Move) temporaryPrefix() string {
	return fmt.Sprintf("%s%.12s-", temporaryImagePrefix, shortHash(m.clusterID, m.idHere(m.project.ID)))
}

// sharedWriter lets several transfers tell their progress, in lines.
type sharedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *sharedWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(line)
}

// copier is the state that the copies of one run share.
type copier struct {
	*Move
	total    int
	tempRoom *semaphore.Weighted // the free bytes of the temporary folder
	tempMost int64

	mu     sync.Mutex
	begun  int
	placed map[string]string // by the first volume of a server, one of its volumes that has a host
}

// copyVolumes copies several disks at once. After a failure it begins no other, and finishes those
// that have begun, because the next run keeps them.
func (m *Move) copyVolumes(ctx context.Context, p *sourceProject) error {
	isOwn := func(name string) bool { return strings.HasPrefix(name, m.temporaryPrefix()) }
	if err := m.source.removeImages(ctx, url.Values{"owner": {m.source.ProjectID()}}, isOwn); err != nil { // A killed run may have left some.
		return err
	}
	all := m.missingCopies(p)
	if len(all) > 1 {
		defer func(here, there io.Writer) { m.Notes, m.source.Notes = here, there }(m.Notes, m.source.Notes)
		m.Notes = &sharedWriter{to: m.Notes}
		m.source.Notes = m.Notes
	}
	free, _ := m.source.freeTempBytes() // Only some formats need the folder, and they then report what it lacks.
	c := &copier{Move: m, total: len(all), tempRoom: semaphore.NewWeighted(free), tempMost: free, placed: map[string]string{}}
	for id, d := range p.disks {
		if m.copyOf(id).Done {
			c.placed[cmp.Or(d.beside, id)] = m.idHere(id)
		}
	}
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(disksAtOnce)
	for _, d := range all {
		g.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			return client.Doing("copy volume "+terminal.OneLine(d.Name), c.copy(ctx, d))
		})
	}
	err := g.Wait()
	for _, d := range all {
		p.disks[string(d.saved.ID)] = d.sourceDisk
	}
	return err
}

func (c *copier) copy(ctx context.Context, d *diskCopy) error {
	image, err := c.source.saveDisk(ctx, &d.sourceDisk, c.formatsOf(d.sourceDisk))
	if err != nil {
		return err
	}
	defer c.source.removeImage(ctx, image.ID)
	if d.volume != "" && d.updated.IsZero() && !c.isRehearsal() {
		return fmt.Errorf("the source did not answer for %v when it had saved the volume, which may have changed meanwhile", unwatchedLimit)
	}
	if err := c.takeHardware(ctx, d, image); err != nil {
		return err
	}
	if image.Disk != "raw" {
		room := min(image.Size, c.tempMost)
		if err := c.tempRoom.Acquire(ctx, room); err != nil {
			return err
		}
		defer c.tempRoom.Release(room)
	}
	v := volumes.Volume{ID: c.idHere(string(d.saved.ID)), Name: d.Name}
	request := clusterapi.VolumeImport{Source: d.version(), Pass: rand.Text()} // Another run may create the volume again.
	if err := c.begin(ctx, d, v, request); err != nil {
		return err
	}
	return fillVolume(ctx, c.Cloud, v, d.Bytes, request, func(_ int64, to vmimport.Target) error {
		return c.source.send(ctx, image, d.sourceDisk, to)
	})
}

// begin gives a volume its host, which is that of its server's other volumes if there is room.
func (c *copier) begin(ctx context.Context, d *diskCopy, v volumes.Volume, request clusterapi.VolumeImport) error {
	l, err := c.Cluster()
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun++
	c.Note("Copying volume %s (%d of %d).", d.Name, c.begun, c.total)
	first := cmp.Or(d.beside, string(d.saved.ID))
	request.Beside = c.placed[first]
	state, err := client.CallWith(ctx, l, clusterapi.UpdateImport.At(v.ID), request)
	if err == nil && state.Done {
		err = errors.New("another run has filled it")
	}
	c.placed[first] = cmp.Or(c.placed[first], v.ID)
	return err
}
