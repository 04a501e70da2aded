package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const recycleBinUsage = "how long deleted servers can be restored; 0s leaves that to each node's deferred-delete"

const statusDeleted = "SOFT_DELETED"

var recycleBinColumns = []column[clusterapi.ListedInstance]{
	{"ID", "id", func(s clusterapi.ListedInstance) any { return s.ID }},
	{"Name", "name", func(s clusterapi.ListedInstance) any { return s.Name }},
	{"Project", "project", func(s clusterapi.ListedInstance) any { return s.Project.Name }},
	{"Addresses", "addresses", func(s clusterapi.ListedInstance) any { return s.Addresses }},
	{"Kept until", "kept_until", func(s clusterapi.ListedInstance) any { return s.KeptUntil }},
}

func newRecycleBinCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "recycle-bin", Short: "Restore or erase deleted servers"}
	cmd.Long = `Restores or erases deleted servers. "kilonova cluster settings --recycle-bin 24h" turns the bin on.`
	f.add(cmd)
	var all bool
	list := f.command("list", "List the deleted servers that can be restored", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		deleted, err := c.recycleBin(cmd.Context(), all)
		if err != nil {
			return err
		}
		return printList(c.out, recycleBinColumns, deleted)
	})
	list.Flags().BoolVar(&all, "all", false, "list those of all projects (administrators only)")
	cmd.AddCommand(list, newRestoreDeletedCommand(f), newEraseDeletedCommand(f), deletedCommand(f, "show", "Show deleted servers",
		func(_ context.Context, c *cloud, _ *gophercloud.ServiceClient, found clusterapi.ListedInstance) error {
			return printOne(c.out, recycleBinColumns, found)
		}))
	return cmd
}

func (c *cloud) recycleBin(ctx context.Context, allProjects bool) ([]clusterapi.ListedInstance, error) {
	return c.ListInstances(ctx, url.Values{"status": {statusDeleted}, "all_projects": {strconv.FormatBool(allProjects)}})
}

// deletedAction does something to a server in the recycle bin.
type deletedAction func(context.Context, *cloud, *gophercloud.ServiceClient, clusterapi.ListedInstance) error

// deletedCommand makes a command whose arguments are in the recycle bin. A server that is not there
// may have the same name. Administrators find those of other projects by their IDs.
func deletedCommand(f *cloudFlags, verb, short string, do deletedAction) *cobra.Command {
	return f.command(verb+" DELETED...", short, cobra.MinimumNArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, err := c.Compute().Client()
		if err != nil {
			return err
		}
		return c.each(cmd.Context(), args, func(ctx context.Context, arg string) error {
			all, err := c.recycleBin(ctx, isUUID(arg) && c.IsAdmin())
			if err != nil {
				return err
			}
			found, err := resolve("deleted server", arg, all, func(s clusterapi.ListedInstance) named { return named{s.ID, s.Name} })
			if err != nil {
				return err
			}
			return do(ctx, c, s, found)
		})
	})
}

func newRestoreDeletedCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	cmd := deletedCommand(f, "restore", "Restore deleted servers, and start those that were not stopped",
		func(ctx context.Context, c *cloud, s *gophercloud.ServiceClient, found clusterapi.ListedInstance) error {
			server := servers.Server{ID: found.ID, Name: found.Name, HypervisorHostname: found.Host}
			if err := c.started("restore", server, actOn(ctx, s, found.ID, attributes{"restore": nil})); err != nil || !w.wait {
				return err
			}
			status := "ACTIVE"
			if now, err := servers.Get(ctx, s, found.ID).Extract(); err == nil && now.Status == "SHUTOFF" && now.TaskState == "" {
				status = now.Status
			}
			return c.finish(ctx, s, server, status, w.limit)
		})
	w.add(cmd)
	return cmd
}

func newEraseDeletedCommand(f *cloudFlags) *cobra.Command {
	var q confirmation
	var w waitFlags
	cmd := deletedCommand(f, "erase", "Erase deleted servers now",
		func(ctx context.Context, c *cloud, s *gophercloud.ServiceClient, found clusterapi.ListedInstance) error {
			if found.Locked {
				return fmt.Errorf(`server %s is locked: run "kilonova server unlock %s" first`, found.Name, found.ID)
			}
			if err := q.ask(c.out, "Server %s can then no longer be restored. Erase it?", found.Name); err != nil {
				return err
			}
			before, err := serverResource.send(ctx, c, http.MethodGet, serverResource.pathOf(found.ID), nil)
			if err != nil {
				return doing("show server "+found.Name, err)
			}
			if err := c.started("erase", servers.Server{Name: found.Name}, actOn(ctx, s, found.ID, attributes{"forceDelete": nil})); err != nil || !w.wait {
				return err
			}
			err = c.Wait(ctx, "server "+found.Name, w.limit, func(ctx context.Context) (string, bool, error) {
				_, err := servers.Get(ctx, s, found.ID).Extract()
				if err = doing("watch server "+found.Name, err); client.IsMissing(err) {
					return "erased", true, nil
				}
				return "deleting", false, err
			})
			if err != nil {
				return err
			}
			return c.awaitRelease(ctx, before, w.limit)
		})
	q.add(cmd)
	w.add(cmd)
	return cmd
}

// deleteServer deletes a server, or with force erases it at once.
func deleteServer(ctx context.Context, c *cloud, id string, force bool) error {
	if force {
		return c.Compute().Call(ctx, http.MethodPost, "servers/"+id+"/action", attributes{"forceDelete": nil}, "", nil)
	}
	return serverResource.delete(ctx, c, id)
}

// sayIfKept tells how to undo a deletion. It says nothing if the server is not in the recycle bin, or
// if that cannot be read.
func (c *cloud) sayIfKept(ctx context.Context, s servers.Server) {
	if !c.out.forPeople() {
		return
	}
	query := url.Values{"status": {statusDeleted}, "q": {s.ID}, "all_projects": {strconv.FormatBool(s.TenantID != c.ProjectID())}}
	if kept, _ := c.ListInstances(ctx, query); len(kept) == 1 {
		c.out.say(`Until %s, "kilonova recycle-bin restore %s" brings it back.`, kept[0].KeptUntil.UTC().Format(time.RFC3339), s.ID)
	}
}
