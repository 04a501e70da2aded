package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/snapshots"
	"github.com/spf13/cobra"
)

var volumeSnapshotResource = resource[snapshots.Snapshot]{
	kind: "volume snapshot", arg: "SNAPSHOT", service: (*cloud).Volume, key: "snapshot", listPath: "snapshots/detail", columns: volumeSnapshotColumns,
	named:      func(s snapshots.Snapshot) named { return named{s.ID, s.Name} },
	project:    func(s snapshots.Snapshot) string { return s.ProjectID },
	perProject: true, deletedLater: true,
}

var volumeSnapshotColumns = []column[snapshots.Snapshot]{
	{"ID", "id", func(s snapshots.Snapshot) any { return s.ID }},
	{"Name", "name", func(s snapshots.Snapshot) any { return s.Name }},
	{"Status", "status", func(s snapshots.Snapshot) any { return s.Status }},
	{"Size GiB", "size_gib", func(s snapshots.Snapshot) any { return s.Size }},
	{"Volume", "volume", func(s snapshots.Snapshot) any { return s.VolumeID }},
	{"Created", "created", func(s snapshots.Snapshot) any { return s.CreatedAt }},
	{"Description", "description", func(s snapshots.Snapshot) any { return s.Description }},
}

func newVolumeSnapshotCommand(f *cloudFlags) *cobra.Command {
	cmd := &cobra.Command{Use: "snapshot", Short: "Manage snapshots of volumes"}
	r := volumeSnapshotResource
	cmd.AddCommand(newVolumeSnapshotCreateCommand(f), newVolumeSnapshotRevertCommand(f), r.listCommand(f), r.showCommand(f), r.deleteCommand(f))
	return cmd
}

func newVolumeSnapshotCreateCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var volume, description string
	cmd := f.command("create NAME --volume VOLUME", "Create a snapshot of a volume", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		v, err := volumeResource.find(ctx, c, volume)
		if err != nil {
			return err
		}
		s, err := c.Volume().Client()
		if err != nil {
			return err
		}
		// Cinder calls it force to take a snapshot of an attached volume.
		made, err := snapshots.Create(ctx, s, snapshots.CreateOpts{VolumeID: v.ID, Name: args[0], Description: description, Force: true}).Extract()
		if err != nil {
			return doing("create snapshot "+args[0], err)
		}
		if w.wait {
			if err := c.awaitVolumeSnapshot(ctx, made, w.limit); err != nil {
				return err
			}
		}
		return volumeSnapshotResource.printCreated(c, *made)
	})
	cmd.Long = `Creates a snapshot of a volume, which may be attached. To use a snapshot, create a volume from it,
or revert its volume to it.`
	cmd.Example = `  kilonova volume snapshot create before-upgrade --volume data --wait
  kilonova volume create data-copy --snapshot before-upgrade`
	cmd.Flags().StringVar(&volume, "volume", "", "volume, by name or ID")
	cmd.Flags().StringVar(&description, "description", "", "description of the snapshot")
	required(cmd, "volume")
	f.completeFlags(cmd, map[string]string{"volume": "VOLUME"})
	w.add(cmd)
	return cmd
}

// revertVersion is the microversion of the volume API that has the revert action.
const revertVersion = "3.40"

func newVolumeSnapshotRevertCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	cmd := f.command("revert SNAPSHOT", "Revert a volume to its latest snapshot", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		ctx := cmd.Context()
		snap, err := volumeSnapshotResource.find(ctx, c, args[0])
		if err != nil {
			return err
		}
		v, err := volumeResource.find(ctx, c, snap.VolumeID)
		if err != nil {
			return err
		}
		body := attributes{"revert": attributes{"snapshot_id": snap.ID}}
		err = c.Volume().At(revertVersion).Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", body, "", nil)
		if c.out.done(err, "Reverting volume %s to snapshot %s.", volumeResource.label(v), volumeSnapshotResource.label(snap)) != nil || !w.wait {
			return doing("revert to snapshot "+args[0], err)
		}
		_, err = c.AwaitVolume(ctx, v, w.limit, nil)
		return err
	})
	cmd.Long = `Gives a volume the content of its latest snapshot. Everything that was written to the volume since
then is lost. The volume must be detached, and must have the size of the snapshot. The snapshot stays.`
	cmd.Example = `  kilonova volume snapshot revert before-upgrade --wait`
	w.add(cmd)
	return cmd
}

// awaitVolumeSnapshot updates snap until it is available.
func (c *cloud) awaitVolumeSnapshot(ctx context.Context, snap *snapshots.Snapshot, limit time.Duration) error {
	s, err := c.Volume().Client()
	if err != nil {
		return err
	}
	return c.Wait(ctx, "snapshot "+snap.Name, limit, func(ctx context.Context) (string, bool, error) {
		now, err := snapshots.Get(ctx, s, snap.ID).Extract()
		if err != nil {
			return "", false, doing("watch snapshot "+snap.Name, err)
		}
		if *snap = *now; strings.HasPrefix(now.Status, "error") {
			return "", false, fmt.Errorf("snapshot %s is in the status %s%s", now.Name, now.Status, c.VolumeMessage(ctx, now.ID))
		}
		return now.Status, now.Status == "available", nil
	})
}
