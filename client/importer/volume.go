package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file writes disks into the cluster's volumes.

// fillVolume begins or continues the import into a volume, and ends it once send has written the
// disk from an offset on. begin is the first request.
func fillVolume(ctx context.Context, c *client.Cloud, v volumes.Volume, size int64, begin clusterapi.VolumeImport, send func(from int64, to vmimport.Target) error) error {
	l, err := c.Cluster()
	if err != nil {
		return err
	}
	update := clusterapi.UpdateImport.At(v.ID)
	state, err := client.CallWith(ctx, l, update, begin)
	if err != nil || state.Done {
		return err
	}
	if err := awaitImportFile(ctx, c, v); err != nil {
		return err
	}
	err = send(state.Written, vmimport.Target{
		Write: func(ctx context.Context, stream []byte) error {
			_, err := client.CallWith(ctx, l, clusterapi.WriteImport.At(v.ID).With("pass", begin.Pass), stream)
			return err
		},
		Checkpoint: func(ctx context.Context, offset int64) error {
			state.Written = offset
			_, err := client.CallWith(ctx, l, update, state)
			return err
		},
	})
	if err != nil {
		return err
	}
	state.Written, state.Done = size, true
	_, err = client.CallWith(ctx, l, update, state)
	return err
}

// sendContent sends a disk from an offset on, shows the progress, and closes the disk.
func sendContent(ctx context.Context, notes io.Writer, name string, content *vmimport.Content, from int64, to vmimport.Target) error {
	bar := terminal.NewProgress(notes, name, content.Remaining(from))
	defer bar.Close()
	to.Progress = bar.Add
	return errors.Join(content.Send(ctx, from, to), content.Close())
}

// awaitImportFile waits until the volume's host has created its file.
func awaitImportFile(ctx context.Context, c *client.Cloud, v volumes.Volume) error {
	return c.Wait(ctx, "volume "+v.Name, 10*time.Minute, func(ctx context.Context) (string, bool, error) {
		err := c.Volume().Get(ctx, "volumes/"+v.ID, "volume", &v)
		if v.Status == "error" {
			err = fmt.Errorf("volume %s has failed%s", terminal.OneLine(v.Name), c.VolumeMessage(ctx, v.ID))
		}
		return "", v.Status != "creating", err
	})
}

// deleteImportVolume waits until the volume is gone, so that its quota is free.
func deleteImportVolume(ctx context.Context, c *client.Cloud, v volumes.Volume) error {
	if err := c.Volume().Delete(ctx, "volumes", v.ID); err != nil {
		return err
	}
	return c.Wait(ctx, "volume "+v.Name, 10*time.Minute, func(ctx context.Context) (string, bool, error) {
		err := c.Volume().Get(ctx, "volumes/"+v.ID, "", nil)
		if client.IsMissing(err) {
			return "", true, nil
		}
		return "", false, err
	})
}
