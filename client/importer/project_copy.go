package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file copies the data of a project's images and disks.

func (m *Move) copyImages(ctx context.Context, p *sourceProject) error {
	images, err := m.Image().Client()
	for _, img := range p.Images {
		image, name := sourceImage{ID: string(img.ID)}, cmp.Or(img.Name, string(img.ID))
		if err != nil || m.state.Copies[image.ID].Done {
			continue
		}
		if err = m.source.awaitSourceImage(ctx, &image, name); err == nil {
			err = m.source.readImageData(ctx, image, "image "+name, func(data *imageReader) error {
				return imagedata.Upload(ctx, images, string(img.ID), data).ExtractErr()
			})
		}
		err = client.Doing("copy image "+terminal.OneLine(name), err)
	}
	return err
}

// diskCopy is a disk on its way from the source into the volume with an ID.
type diskCopy struct {
	sourceDisk
	id      string
	image   sourceImage       // from its saving until its download
	content *vmimport.Content // from then until it is sent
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

// copyVolumes sends each disk while the next is downloaded and the source saves a third.
func (m *Move) copyVolumes(ctx context.Context, p *sourceProject) error {
	var all []*diskCopy
	for _, saved := range p.Volumes {
		if id := string(saved.ID); !m.state.Copies[id].Done {
			c := &diskCopy{sourceDisk: p.disks[id], id: id}
			c.Name, all = cmp.Or(saved.Name, id), append(all, c)
		}
	}
	if len(all) > 1 {
		defer func(here, there io.Writer) { m.Notes, m.source.Notes = here, there }(m.Notes, m.source.Notes)
		m.Notes = &sharedWriter{to: m.Notes}
		m.source.Notes = m.Notes
	}
	source := m.source
	defer func() {
		for _, c := range all {
			if source.removeImage(ctx, &c.image); c.content != nil {
				_ = c.content.Close() // It is left only after an error.
			}
		}
	}()
	for round := range len(all) + 2 {
		g, ahead := errgroup.WithContext(ctx)
		stage := func(i int, do func(*diskCopy) error) {
			if i >= 0 && i < len(all) {
				g.Go(func() error { return client.Doing("copy volume "+terminal.OneLine(all[i].Name), do(all[i])) })
			}
		}
		stage(round, func(c *diskCopy) (err error) {
			if c.image, err = source.saveDisk(ahead, &c.sourceDisk); err == nil && c.volume != "" && c.updated.IsZero() {
				err = fmt.Errorf("the source did not answer for %v when it had saved the volume, which may have changed meanwhile", unwatchedLimit)
			}
			return err
		})
		stage(round-1, func(c *diskCopy) (err error) {
			defer source.removeImage(ctx, &c.image)
			c.content, err = source.download(ahead, c.image, c.Disk)
			return err
		})
		stage(round-2, func(c *diskCopy) error { // It goes on when another stage fails, because the next run keeps it.
			m.Note("Copying volume %s (%d of %d).", c.Name, round-1, len(all))
			p.disks[c.id] = c.sourceDisk
			return m.send(ctx, c)
		})
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (m *Move) send(ctx context.Context, c *diskCopy) error {
	v := volumes.Volume{ID: c.id, Name: c.Name, Metadata: map[string]string{importVersionKey: c.version()}}
	c.Open = func(context.Context) (content *vmimport.Content, _ error) {
		content, c.content = c.content, nil
		return content, nil
	}
	err := (&Batch{Cloud: m.Cloud}).fillVolume(ctx, v, c.Disk, []volumes.Volume{{ID: c.beside}})
	if err == nil && c.content != nil {
		err = errors.New("another run has filled it")
	}
	return err
}
