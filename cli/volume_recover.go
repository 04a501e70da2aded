package cli

import (
	"context"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newVolumeRecoverCommand(f *cloudFlags) *cobra.Command {
	r := copyRecovery{noun: "volume", verb: "recover", participle: "recovered",
		lists: clusterapi.ListVolumeCopies, discards: clusterapi.DiscardVolumeCopy, recovers: clusterapi.RecoverVolume}
	cmd := volumeResource.command(f, "recover VOLUME", "List the copies of a volume, or continue from one (administrators only)",
		func(ctx context.Context, c *cloud, v volumes.Volume, _ []string) error {
			recovered, err := r.run(ctx, c, v.ID, volumeResource.label(v))
			if recovered {
				c.out.say("Recovered volume %s.", volumeResource.label(v))
			}
			return err
		})
	cmd.Long = `Lists the copies of a volume: its file, its second copy, and those that were set aside in the last
24 hours. With --from, the volume gets the content of one of them, and its present file is set aside.
The volume must be detached, or its server stopped.`
	cmd.Example = `  kilonova volume recover data
  kilonova volume recover data --from 7 --wait`
	r.add(cmd, "give the volume the content of this copy, or of the copy on this node")
	return cmd
}
