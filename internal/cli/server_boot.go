package cli

import (
	"context"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"
)

// bootFlags say what a new server boots from.
type bootFlags struct {
	image, volume    string
	template         string
	sizeGiB          int
	volumeType, pool string
	deleteWithServer bool
}

func (b *bootFlags) add(f *cloudFlags, cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&b.image, "image", "", "image to boot, by name or ID")
	fl.StringVar(&b.volume, "volume", "", "existing volume to boot from instead of an image, by name or ID")
	fl.IntVar(&b.sizeGiB, "boot-from-volume", 0, "copy the image to a new volume of this many GiB, and boot from that; with an ISO image, the volume is empty and the image is a CD-ROM")
	fl.StringVar(&b.volumeType, "volume-type", "", "type of the volume that --boot-from-volume creates, e.g. shared or the name of a pool")
	fl.StringVar(&b.pool, "pool", "", "storage pool of the root disk (default: that of the flavor, or local)")
	fl.BoolVar(&b.deleteWithServer, "delete-volume", false, "delete the boot volume when the server is deleted")
	fl.StringVar(&b.template, "template", "", "template with the disks, size and networks, by name or ID; other flags override it")
	cmd.MarkFlagsOneRequired("image", "volume", "template")
	cmd.MarkFlagsMutuallyExclusive("image", "volume")
	for _, other := range []string{"image", "volume", "boot-from-volume"} {
		cmd.MarkFlagsMutuallyExclusive("template", other)
	}
	cmd.MarkFlagsMutuallyExclusive("boot-from-volume", "volume")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume-type")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case cmd.Flags().Changed("boot-from-volume") && b.sizeGiB < 1:
			return usagef("--boot-from-volume %d is less than 1", b.sizeGiB)
		case b.volumeType != "" && b.sizeGiB == 0:
			return usagef("--volume-type needs --boot-from-volume")
		case b.deleteWithServer && b.sizeGiB == 0 && b.volume == "":
			return usagef("--delete-volume needs --volume or --boot-from-volume")
		}
		return nil
	}
	f.completeFlags(cmd, map[string]string{"image": "IMAGE", "volume": "VOLUME", "pool": "POOL", "template": "TEMPLATE"})
}

// apply finds the image or the volume, and adds it to opts.
func (b *bootFlags) apply(ctx context.Context, c *cloud, opts *servers.CreateOpts) error {
	if b.template != "" {
		t, err := c.findTemplate(ctx, b.template)
		b.template = t.ID
		return err
	}
	root := servers.BlockDevice{DestinationType: servers.DestinationVolume, DeleteOnTermination: b.deleteWithServer}
	if b.volume != "" {
		v, err := volumeResource.find(ctx, c, b.volume)
		root.SourceType, root.UUID = servers.SourceVolume, v.ID
		opts.BlockDevice = []servers.BlockDevice{root}
		return err
	}
	image, err := imageResource.find(ctx, c, b.image)
	if err == nil && b.pool != "" { // This also fails in an older cluster, which would ignore the hint.
		b.volumeType, err = c.poolVolumeType(ctx, b.pool)
	}
	if b.sizeGiB == 0 {
		opts.ImageRef = image.ID
		return err
	}
	root.SourceType, root.UUID, root.VolumeSize, root.VolumeType = servers.SourceImage, image.ID, b.sizeGiB, b.volumeType
	opts.BlockDevice = []servers.BlockDevice{root}
	if image.DiskFormat == "iso" { // It is an installer, which needs an empty disk to install on.
		cd := servers.BlockDevice{SourceType: servers.SourceImage, UUID: image.ID, DestinationType: servers.DestinationLocal, DeviceType: "cdrom", BootIndex: 1}
		root.SourceType, root.UUID = servers.SourceBlank, ""
		opts.BlockDevice = []servers.BlockDevice{root, cd}
	}
	return err
}
