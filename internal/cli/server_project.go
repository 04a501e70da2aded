package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// entersProject is the annotation of a --project that makes a command work in that project.
const entersProject = "enters-project"

// addProjectFlag gives a command the flag --project, unless it has one with another meaning.
func addProjectFlag(f *cloudFlags, cmd *cobra.Command) {
	if cmd.RunE == nil || cmd.Flags().Lookup("project") != nil {
		return
	}
	cmd.Flags().String("project", "", "work in this project (administrators only)")
	_ = cmd.Flags().SetAnnotation("project", entersProject, []string{"true"}) // It fails only for a flag that does not exist.
	f.completeFlags(cmd, map[string]string{"project": "PROJECT"})
}

// projectToEnter returns the value of the flag that addProjectFlag adds, or "".
func projectToEnter(cmd *cobra.Command) string {
	if flag := cmd.Flags().Lookup("project"); flag != nil && flag.Annotations[entersProject] != nil {
		return flag.Value.String()
	}
	return ""
}

// logInToProject logs in, and exchanges the token for one of the project that the command names.
func (f *cloudFlags) logInToProject(cmd *cobra.Command, creds credentials) (*cloud, error) {
	c, err := f.logIn(cmd, creds)
	if err != nil {
		return nil, err
	}
	c.renewLogin(cmd.Context())
	project := projectToEnter(cmd)
	if project == "" {
		return c, nil
	}
	id, err := c.findProject(cmd.Context(), project)
	if err == nil && id == c.projectID() {
		return c, nil
	}
	defer c.close()
	if err != nil {
		return nil, err
	}
	if creds.Auth.ApplicationCredentialSecret != "" {
		return nil, fmt.Errorf("an application credential works only in its own project (credentials: %s): name the server by its ID instead", creds.source)
	}
	entered := *creds.Cloud
	entered.Warning = ""
	entered.Auth = gophercloud.AuthOptions{
		IdentityEndpoint: creds.Auth.IdentityEndpoint, TokenID: c.provider.Token(), Scope: &gophercloud.AuthScope{ProjectID: id},
	}
	return (&cloudFlags{loginQuery: "enter=admin"}).logIn(cmd, credentials{&entered, creds.source})
}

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

// loginQueryTransport adds a query to the requests that ask for a token.
type loginQueryTransport struct {
	next  http.RoundTripper
	query string
}

// RoundTrip implements http.RoundTripper.
func (t loginQueryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/auth/tokens") {
		r = r.Clone(r.Context())
		r.URL.RawQuery = t.query
	}
	return t.next.RoundTrip(r)
}

// CloseIdleConnections passes the call on.
func (t loginQueryTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}
