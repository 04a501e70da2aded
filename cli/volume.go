package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var volumeResource = resource[volumes.Volume]{
	kind: "volume", service: (*cloud).Volume, key: "volume", listPath: "volumes/detail", columns: volumeColumns,
	named:      func(v volumes.Volume) named { return named{v.ID, v.Name} },
	project:    func(v volumes.Volume) string { return v.TenantID },
	perProject: true, deletedLater: true, nameFilter: exactName,
	unpiped: []column[volumes.Volume]{
		{"Description", "description", func(v volumes.Volume) any { return v.Description }},
		{"Properties", "properties", func(v volumes.Volume) any { return v.Metadata }},
	},
}

func newVolumeCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "volume",
		Short: "Manage volumes",
	}
	f.add(cmd)
	r := volumeResource
	cmd.AddCommand(newVolumeCreateCommand(f), newVolumeSetCommand(f), newVolumeAttachCommand(f), newVolumeDetachCommand(f), newVolumeExtendCommand(f),
		newVolumeSnapshotCommand(f), newVolumeMoveCommand(), newVolumeRecoverCommand(f), r.listCommand(f), newVolumeShowCommand(f), r.deleteCommand(f))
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

// warnOfUnusableType warns if no node can hold volumes of a type. It is silent if it cannot find that out.
func (c *cloud) warnOfUnusableType(ctx context.Context, name string) {
	l, err := c.cluster()
	if err != nil {
		return
	}
	options, err := call(ctx, l, clusterapi.ShowServerOptions)
	if err != nil || len(options.UnreachableVolumeTypes) == 0 {
		return
	}
	var volumeType struct{ ID string }
	err = c.Volume().Call(ctx, http.MethodGet, "types"+segment(name), nil, "volume_type", &volumeType)
	if err == nil && slices.Contains(options.UnreachableVolumeTypes, volumeType.ID) {
		c.Note("Warning: no node has storage for the type %s, so the volume cannot be attached yet. "+
			"A shared type needs nodes with --shared-dir.", name)
	}
}

func newVolumeCreateCommand(f *cloudFlags) *cobra.Command {
	var opts volumes.CreateOpts
	var image, snapshot, pool string
	var properties []string
	var w waitFlags
	cmd := f.command("create NAME --size GIB", "Create a volume", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, err := c.Volume().Client()
		if err != nil {
			return err
		}
		if pool != "" {
			if opts.VolumeType, err = c.PoolVolumeType(cmd.Context(), pool); err != nil {
				return err
			}
		}
		if image != "" {
			found, err := imageResource.find(cmd.Context(), c, image)
			if err != nil {
				return err
			}
			opts.ImageID = found.ID
		}
		if snapshot != "" {
			found, err := volumeSnapshotResource.find(cmd.Context(), c, snapshot)
			if err != nil {
				return err
			}
			opts.SnapshotID, opts.Size = found.ID, cmp.Or(opts.Size, found.Size)
		}
		if opts.Metadata, err = c.properties("volume", properties); err != nil {
			return err
		}
		opts.Name = args[0]
		made, err := volumes.Create(cmd.Context(), s, opts, nil).Extract()
		if err != nil {
			return doing("create volume "+args[0], err)
		}
		c.warnOfUnusableType(cmd.Context(), made.VolumeType)
		if w.wait {
			if *made, err = c.AwaitVolume(cmd.Context(), *made, w.limit, nil); err != nil {
				return err
			}
		}
		return volumeResource.printCreated(c, *made)
	})
	cmd.Long = `Creates a volume, either empty or from an image or a snapshot. The file of a local volume is
created on the node of the first server that it is attached to.`
	cmd.Example = `  kilonova volume create data --size 10
  kilonova volume create root --size 10 --image debian-12 --type shared`
	cmd.Flags().IntVar(&opts.Size, "size", 0, "size in GiB; required, except with --snapshot")
	cmd.Flags().StringVar(&opts.VolumeType, "type", "", "volume type: the name of a pool, or local (default) or shared, which may have the suffix -encrypted or -multiattach")
	cmd.Flags().StringVar(&pool, "pool", "", "storage pool, instead of --type")
	cmd.Flags().StringVar(&image, "image", "", "image to copy into the volume, by name or ID")
	cmd.Flags().StringVar(&snapshot, "snapshot", "", "volume snapshot to copy into the volume, by name or ID")
	cmd.Flags().StringArrayVar(&properties, "property", nil, "property KEY=VALUE, e.g. kilonova:replicas=2; may be given more than once")
	w.add(cmd)
	cmd.MarkFlagsOneRequired("size", "snapshot")
	cmd.MarkFlagsMutuallyExclusive("pool", "type")
	cmd.MarkFlagsMutuallyExclusive("image", "snapshot")
	f.completeFlags(cmd, map[string]string{"image": "IMAGE", "snapshot": "SNAPSHOT", "pool": "POOL"})
	return cmd
}

func newVolumeSetCommand(f *cloudFlags) *cobra.Command {
	var q propertyChange
	cmd := volumeResource.setCommand(f, func(_ *cobra.Command, c *cloud, v volumes.Volume) (attributes, error) {
		set, err := q.read(c, "volume")
		if err != nil || len(set)+len(q.remove) == 0 {
			return attributes{}, err
		}
		all := map[string]string{} // The request replaces all properties.
		maps.Copy(all, v.Metadata)
		maps.Copy(all, set)
		for _, key := range q.remove {
			if _, ok := v.Metadata[key]; !ok {
				return nil, fmt.Errorf("volume %s has no property %q", volumeResource.label(v), key)
			}
			delete(all, key)
		}
		return attributes{"metadata": all}, nil
	})
	cmd.Long = `Changes a volume's name, description or properties. "kilonova volume extend" changes its size, and
"kilonova volume move" its pool.`
	q.add(cmd)
	return cmd
}
