package cli

import (
	"cmp"
	"context"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/spf13/cobra"
)

func newVolumeCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "volume",
		Short: "Manage volumes",
	}
	f.add(cmd)
	cmd.AddCommand(newVolumeCreateCommand(f), newVolumeAttachCommand(f), newVolumeDetachCommand(f), newVolumeExtendCommand(f),
		newVolumeSnapshotCommand(f),
		f.command("list", "List volumes", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
			all, err := c.volumes(cmd.Context())
			if err != nil {
				return err
			}
			return printList(c.out, volumeColumns, all)
		}),
		f.command("show VOLUME", "Show a volume, by name or ID", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
			found, err := c.findVolume(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return printOne(c.out, volumeColumns, found)
		}),
		f.command("delete VOLUME...", "Delete volumes, by name or ID", cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
			return c.each(cmd.Context(), args, c.deleteVolume)
		}))
	return cmd
}

var volumeColumns = []column[volumes.Volume]{
	{"ID", "id", func(v volumes.Volume) any { return v.ID }},
	{"Name", "name", func(v volumes.Volume) any { return v.Name }},
	{"Status", "status", func(v volumes.Volume) any { return v.Status }},
	{"Size GiB", "size_gib", func(v volumes.Volume) any { return v.Size }},
	{"", "gib", func(v volumes.Volume) any { return v.Size }},
	{"Type", "type", func(v volumes.Volume) any { return v.VolumeType }},
	{"Attached to", "attached_to", func(v volumes.Volume) any { return attachedServers(v) }},
	{"", "server", func(v volumes.Volume) any { return attachedServers(v) }},
}

func attachedServers(v volumes.Volume) []string {
	ids := []string{}
	for _, a := range v.Attachments {
		ids = append(ids, a.ServerID)
	}
	return ids
}

func (c *cloud) volume() (*gophercloud.ServiceClient, error) {
	s, err := openstack.NewBlockStorageV3(c.provider, gophercloud.EndpointOpts{})
	return s, noService("volume", err)
}

func (c *cloud) volumes(ctx context.Context) ([]volumes.Volume, error) {
	s, err := c.volume()
	if err != nil {
		return nil, err
	}
	pages, err := volumes.List(s, nil).AllPages(ctx)
	if err != nil {
		return nil, doing("list volumes", err)
	}
	return volumes.ExtractVolumes(pages)
}

func (c *cloud) findVolume(ctx context.Context, arg string) (volumes.Volume, error) {
	all, err := c.volumes(ctx)
	if err != nil {
		return volumes.Volume{}, err
	}
	return resolve("volume", arg, all, func(v volumes.Volume) named { return named{v.ID, v.Name} })
}

func (c *cloud) deleteVolume(ctx context.Context, arg string) error {
	found, err := c.findVolume(ctx, arg)
	if err != nil {
		return err
	}
	s, err := c.volume()
	if err != nil {
		return err
	}
	return doing("delete volume "+arg, volumes.Delete(ctx, s, found.ID, nil).ExtractErr())
}

func newVolumeCreateCommand(f *cloudFlags) *cobra.Command {
	var opts volumes.CreateOpts
	var image, snapshot string
	var properties []string
	var w waitFlags
	cmd := f.command("create NAME --size GIB", "Create a volume", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, err := c.volume()
		if err != nil {
			return err
		}
		if image != "" {
			found, err := c.findImage(cmd.Context(), image)
			if err != nil {
				return err
			}
			opts.ImageID = found.ID
		}
		if snapshot != "" {
			found, err := c.findVolumeSnapshot(cmd.Context(), snapshot)
			if err != nil {
				return err
			}
			opts.SnapshotID, opts.Size = found.ID, cmp.Or(opts.Size, found.Size)
		}
		if opts.Metadata, err = pairs("property", properties); err != nil {
			return err
		}
		opts.Name = args[0]
		made, err := volumes.Create(cmd.Context(), s, opts, nil).Extract()
		if err != nil {
			return doing("create volume "+args[0], err)
		}
		if w.wait {
			if *made, err = c.awaitVolume(cmd.Context(), *made, w.limit, nil); err != nil {
				return err
			}
		}
		return printOne(c.out, volumeColumns, *made)
	})
	cmd.Long = `Creates a volume, either empty or from an image or a snapshot. Unless its type is shared, the
volume's file is created on the node of the first server that it is attached to.`
	cmd.Example = `  kilonova volume create data --size 10
  kilonova volume create root --size 10 --image debian-12 --type shared`
	cmd.Flags().IntVar(&opts.Size, "size", 0, "size in GiB; required, except with --snapshot")
	cmd.Flags().StringVar(&opts.VolumeType, "type", "", "volume type: local (default) or shared, optionally with the suffix -encrypted or -multiattach")
	cmd.Flags().StringVar(&image, "image", "", "image to copy into the volume, by name or ID")
	cmd.Flags().StringVar(&snapshot, "snapshot", "", "volume snapshot to copy into the volume, by name or ID")
	cmd.Flags().StringArrayVar(&properties, "property", nil, "property KEY=VALUE, e.g. kilonova:replicas=2; may be given more than once")
	w.add(cmd)
	cmd.MarkFlagsOneRequired("size", "snapshot")
	cmd.MarkFlagsMutuallyExclusive("image", "snapshot")
	f.completeFlags(cmd, map[string]string{"image": "IMAGE", "snapshot": "SNAPSHOT"})
	return cmd
}
