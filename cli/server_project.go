package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newServerMoveProjectCommand(f *cloudFlags) *cobra.Command {
	var network string
	var dryRun bool
	cmd := f.command("move-project SERVER PROJECT", "Move a server to another project (administrators only)", cobra.ExactArgs(2),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			var transfer *clusterapi.Transfer
			l, id, err := c.clusterAndServer(cmd.Context(), args[0])
			if err == nil && dryRun {
				transfer, err = call(cmd.Context(), l, clusterapi.PreviewTransfer.At(id).With("project", args[1]).With("network", network))
			} else if err == nil {
				transfer, err = callWith(cmd.Context(), l, clusterapi.TransferServer.At(id), clusterapi.NewTransfer{Project: args[1], Network: network})
			}
			if err != nil {
				return doing("move server "+args[0], err)
			}
			var refusal error
			if transfer.Refusal != "" {
				refusal = errors.New(transfer.Refusal)
			}
			if c.out.json {
				return errors.Join(printJSON(c.out.to, transfer), refusal)
			}
			if !dryRun {
				printLine(c.out.to, "Moved server %s to project %s.", args[0], transfer.Project.Name)
			}
			for _, note := range transfer.Notes {
				printLine(c.out.to, "%s", note)
			}
			return refusal
		})
	cmd.Long = `Moves a server with its volumes, snapshots and backups. It keeps running, and loses its key pair and user data.
If the project lacks the quota, or cannot use the server's flavor, images, pools or networks, nothing changes.`
	cmd.Flags().StringVar(&network, "network", "", "network for the NICs whose own the project cannot use")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only say what would change, and fail if the move would")
	return cmd
}

// clusterAndServer returns a client of /cluster/v1, and the ID of the server with a name or ID.
func (c *cloud) clusterAndServer(ctx context.Context, server string) (*clusterClient, string, error) {
	found, err := serverResource.find(ctx, c, server)
	if err != nil {
		return nil, "", err
	}
	l, err := c.cluster()
	return l, found.ID, err
}
