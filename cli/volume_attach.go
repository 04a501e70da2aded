package cli

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
)

const (
	// attachVersion is the microversion of Nova's API that takes delete_on_termination.
	attachVersion = "2.79"

	// extendVersion is the microversion of Cinder's API that extends attached volumes.
	extendVersion = "3.42"
)

func newVolumeAttachCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var deleteWithServer bool
	var bus string
	cmd := f.command("attach VOLUME SERVER", "Attach a volume to a server", cobra.ExactArgs(2), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		v, err := volumeResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		server, err := serverResource.find(ctx, c, args[1])
		if err != nil {
			return err
		}
		var made struct{ Device string }
		path := "servers/" + server.ID + "/os-volume_attachments"
		attachment := attributes{"volumeId": v.ID, "delete_on_termination": deleteWithServer}
		if bus != "" {
			attachment["kilonova:disk_bus"] = bus
		}
		body := attributes{"volumeAttachment": attachment}
		if err := c.Compute().At(attachVersion).Call(ctx, http.MethodPost, path, body, "volumeAttachment", &made); err != nil {
			return doing("attach volume "+args[0], err)
		}
		c.out.say("Attaching volume %s to server %s.", volumeResource.label(v), server.Name)
		if w.wait {
			if err := c.awaitAttachment(ctx, v, server, true, w.limit); err != nil {
				return err
			}
		}
		return printOne(c.out, attachmentColumns, volumes.Attachment{VolumeID: v.ID, ServerID: server.ID, Device: made.Device})
	})
	cmd.Example = `  kilonova volume attach data web-1 --wait`
	cmd.Flags().BoolVar(&deleteWithServer, "delete-with-server", false, "delete the volume when the server is deleted")
	cmd.Flags().StringVar(&bus, "disk-bus", "", "virtio, scsi, sata or usb (default: that of the server's disks)")
	choices(cmd, "disk-bus", "virtio", "scsi", "sata", "usb")
	w.add(cmd)
	return cmd
}

var attachmentColumns = []column[volumes.Attachment]{
	{"Volume", "volume", func(a volumes.Attachment) any { return a.VolumeID }},
	{"Server", "server", func(a volumes.Attachment) any { return a.ServerID }},
	{"Device", "device", func(a volumes.Attachment) any { return a.Device }},
}

func newVolumeDetachCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	cmd := f.command("detach VOLUME [SERVER]", "Detach a volume from its server", cobra.RangeArgs(1, 2), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		v, err := volumeResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		from := args[1:]
		if len(from) == 0 {
			from = attachedServers(v)
		}
		switch {
		case len(from) == 0:
			return fmt.Errorf("volume %s is not attached", args[0])
		case len(from) > 1:
			return fmt.Errorf("volume %s is attached to several servers: name one of %s", args[0], strings.Join(from, ", "))
		}
		server, err := serverResource.find(ctx, c, from[0])
		if err != nil {
			return err
		}
		err = c.Compute().Call(ctx, http.MethodDelete, "servers/"+server.ID+"/os-volume_attachments/"+v.ID, nil, "", nil)
		if c.out.done(err, "Detaching volume %s from server %s.", volumeResource.label(v), server.Name) != nil || !w.wait {
			return doing("detach volume "+args[0], err)
		}
		return c.awaitAttachment(ctx, v, server, false, w.limit)
	})
	cmd.Long = `Detaches a volume. Unmount its file systems in the guest first. SERVER is needed only if the volume
is attached to several servers.`
	w.add(cmd)
	return cmd
}

// awaitAttachment waits until a volume is attached to a server, or detached from it.
func (c *cloud) awaitAttachment(ctx context.Context, v volumes.Volume, server servers.Server, attached bool, limit time.Duration) error {
	s, err := c.Compute().Client()
	if err != nil {
		return err
	}
	_, err = c.AwaitVolume(ctx, v, limit, func(ctx context.Context, now volumes.Volume) (bool, error) {
		if slices.Contains(attachedServers(now), server.ID) == attached {
			return true, nil
		}
		return false, client.ActionFailure(ctx, s, server, "")
	})
	return err
}

func newVolumeExtendCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var size int
	cmd := f.command("extend VOLUME --size GIB", "Make a volume larger", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		v, err := volumeResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		body := attributes{"os-extend": attributes{"new_size": size}}
		err = c.Volume().At(extendVersion).Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", body, "", nil)
		if c.out.done(err, "Extending volume %s to %d GiB.", volumeResource.label(v), size) != nil || !w.wait {
			return doing("extend volume "+args[0], err)
		}
		if v, err = c.AwaitVolume(ctx, v, w.limit, nil); err == nil && v.Size < size {
			err = fmt.Errorf("volume %s still has %d GiB%s", args[0], v.Size, c.VolumeMessage(ctx, v.ID))
		}
		return err
	})
	cmd.Long = `Makes a volume larger, even while it is attached. Grow the partition and the file system in the
guest afterwards. A volume cannot shrink.`
	cmd.Flags().IntVar(&size, "size", 0, "new size in GiB")
	required(cmd, "size")
	w.add(cmd)
	return cmd
}
