package cli

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newServerMoveProjectCommand(f *cloudFlags) *cobra.Command {
	var network string
	var dryRun bool
	cmd := f.command("move-project SERVER PROJECT", "Move a server to another project (administrators only)", cobra.ExactArgs(2),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			var answer struct{ Transfer clusterapi.Transfer }
			method, path, body := http.MethodPost, "/transfer", any(attributes{"transfer": clusterapi.NewTransfer{Project: args[1], Network: network}})
			if dryRun {
				method, path, body = http.MethodGet, path+"?"+url.Values{"project": {args[1]}, "network": {network}}.Encode(), nil
			}
			if err := c.callOnServer(cmd.Context(), args[0], method, path, body, &answer); err != nil {
				return doing("move server "+args[0], err)
			}
			var refusal error
			if answer.Transfer.Refusal != "" {
				refusal = errors.New(answer.Transfer.Refusal)
			}
			if c.out.json {
				return errors.Join(printJSON(c.out.to, answer.Transfer), refusal)
			}
			if !dryRun {
				printLine(c.out.to, "Moved server %s to project %s.", args[0], answer.Transfer.Project.Name)
			}
			for _, note := range answer.Transfer.Notes {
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

// callOnServer sends a request to a path of /cluster/v1 below a server.
func (c *cloud) callOnServer(ctx context.Context, server, method, path string, body, answer any) error {
	found, err := serverResource.find(ctx, c, server)
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	return l.call(ctx, method, "/instances/"+found.ID+path, body, answer)
}
