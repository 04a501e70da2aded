package cli

import (
	"context"
	"strconv"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"
)

// bootFlags say what a new server boots from, and which volumes it gets.
type bootFlags struct {
	image, volume    string
	template         string
	sizeGiB          int
	volumeType, pool string
	deleteWithServer bool
	added            []string // the sizes of further volumes

	imageProperties map[string]any // set by apply
}

func (b *bootFlags) add(f *cloudFlags, cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&b.image, "image", "", "image to boot, by name or ID")
	fl.StringVar(&b.volume, "volume", "", "existing volume to boot from instead of an image, by name or ID")
	fl.IntVar(&b.sizeGiB, "boot-from-volume", 0, "copy the image to a new volume of this many GiB, and boot from that; with an ISO image, the volume is empty and the image is a CD-ROM")
	fl.StringVar(&b.volumeType, "volume-type", "", "type of the volumes that --boot-from-volume and --add-volume create, e.g. shared or the name of a pool")
	fl.StringArrayVar(&b.added, "add-volume", nil, "attach a new, empty volume of this `size`, such as 10G; may be given more than once")
	fl.StringVar(&b.pool, "pool", "", "storage pool of the root disk (default: that of the flavor, or local)")
	fl.BoolVar(&b.deleteWithServer, "delete-volume", false, "delete the boot volume and those of --add-volume when the server is deleted")
	fl.StringVar(&b.template, "template", "", "template with the disks, size and networks, by name or ID; other flags override it")
	cmd.MarkFlagsOneRequired("image", "volume", "template")
	cmd.MarkFlagsMutuallyExclusive("image", "volume")
	for _, other := range []string{"image", "volume", "boot-from-volume", "add-volume"} {
		cmd.MarkFlagsMutuallyExclusive("template", other)
	}
	cmd.MarkFlagsMutuallyExclusive("boot-from-volume", "volume")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume")
	cmd.MarkFlagsMutuallyExclusive("pool", "volume-type")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case cmd.Flags().Changed("boot-from-volume") && b.sizeGiB < 1:
			return usagef("--boot-from-volume %d is less than 1", b.sizeGiB)
		case b.volumeType != "" && b.sizeGiB+len(b.added) == 0:
			return usagef("--volume-type needs --boot-from-volume or --add-volume")
		case b.deleteWithServer && b.sizeGiB+len(b.added) == 0 && b.volume == "":
			return usagef("--delete-volume needs --volume or --boot-from-volume, or --add-volume")
		}
		return nil
	}
	f.completeFlags(cmd, map[string]string{"image": "IMAGE", "volume": "VOLUME", "pool": "POOL", "template": "TEMPLATE"})
}

// apply adds the root disk and the new volumes to opts.
func (b *bootFlags) apply(ctx context.Context, c *cloud, opts *servers.CreateOpts) error {
	typed := b.volumeType // --pool sets one for the root disk alone.
	if err := b.applyRoot(ctx, c, opts); err != nil {
		return err
	}
	for _, text := range b.added {
		size, err := withoutPlus(func(text string) (string, error) { return readSize(text, "GiB") })(text)
		gib, _ := strconv.Atoi(size)
		if err != nil || gib < 1 {
			return usagef("--add-volume %q is not a size in whole GiB, such as 10G", text)
		}
		opts.BlockDevice = append(opts.BlockDevice, servers.BlockDevice{
			SourceType: servers.SourceBlank, DestinationType: servers.DestinationVolume, BootIndex: -1,
			VolumeSize: gib, VolumeType: typed, DeleteOnTermination: b.deleteWithServer,
		})
	}
	return nil
}

// applyRoot finds the image or the volume to boot from.
func (b *bootFlags) applyRoot(ctx context.Context, c *cloud, opts *servers.CreateOpts) error {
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
	b.imageProperties = image.Properties
	if err == nil && b.pool != "" { // This also fails in an older cluster, which would ignore the hint.
		b.volumeType, err = c.PoolVolumeType(ctx, b.pool)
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
