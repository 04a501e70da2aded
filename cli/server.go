package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
)

// serverResource has no columns, because a row needs further requests: see serverRow.
var serverResource = resource[servers.Server]{
	kind: "server", service: (*cloud).Compute, key: "server", listPath: "servers/detail",
	named:      func(s servers.Server) named { return named{s.ID, s.Name} },
	project:    func(s servers.Server) string { return s.TenantID },
	perProject: true,
	nameFilter: func(name string) string { return "^" + regexp.QuoteMeta(name) + "$" }, // Nova takes an expression.
}

func newServerCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Manage servers (virtual machines)",
	}
	f.add(cmd)
	cmd.AddCommand(newServerTreeCommand(f))
	cmd.AddCommand(newServerMoveDisksCommand())
	cmd.AddCommand(newServerTopCommand(f))
	cmd.AddCommand(newServerCloneCommand(), newServerCertificatesCommand(f), newServerDevicesCommand(f), newServerCreateCommand(f), newServerListCommand(f), newServerDeleteCommand(f),
		serverResource.command(f, "show SERVER", "Show a server, by name or ID",
			func(ctx context.Context, c *cloud, s servers.Server, _ []string) error { return c.showServer(ctx, s) }),
		newConsoleLogCommand(f), newServerUsageCommand(f), newServerConsoleCommand(f), newServerRebootCommand(f),
		newServerPowerCommand(f, "start", "Start servers that are shut off", "ACTIVE",
			func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
				return servers.Start(ctx, s, id).ExtractErr()
			}),
		newServerPowerCommand(f, "stop", "Shut down servers", "SHUTOFF",
			func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
				return servers.Stop(ctx, s, id).ExtractErr()
			}))
	cmd.AddCommand(newServerActionCommands(f)...)
	cmd.AddCommand(newResizeCommand(f), newMigrateCommand(f), newUnshelveCommand(f), newRebuildCommand(f), newRescueCommand(f),
		newSnapshotCommand(f), newBackupCommand(f), newServerSetCommand(f), newEvacuateCommand(f), newServerWhyCommand(f),
		newServerRecoverCommand(f), newServerScrubCommand(f),
		newServerHistoryCommand(f), newCDROMCommand(f), newServerNICCommand(f), newServerExecCommand(f))
	cmd.AddCommand(newServerMoveProjectCommand(f), newServerOperatorCommand(f))
	return cmd
}

// defaultWait is how long --wait waits.
const defaultWait = 10 * time.Minute

// waitFlags are the flags of commands that can wait until something is done.
type waitFlags struct {
	wait  bool
	limit time.Duration

	// check, if set, may refuse an action on a server before it begins.
	check func(servers.Server) error
}

func (w *waitFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&w.wait, "wait", false, "wait for the operation to finish")
	cmd.Flags().DurationVar(&w.limit, "timeout", defaultWait, "maximum time to wait with --wait")
}

// serverRow is a server with the name of its image.
type serverRow struct {
	servers.Server
	image      string
	replica    string // where the copy of its disk is, and what it is good for
	scrub      string
	protection string
	problem    string
	dnsName    string
	extras     serverExtras
}

func serverColumns(all bool) []column[serverRow] {
	columns := []column[serverRow]{
		{"ID", "id", func(s serverRow) any { return s.ID }},
		{"Name", "name", func(s serverRow) any { return s.Name }},
		{"Status", "status", func(s serverRow) any { return serverStatus(s.Status) }},
		{"Addresses", "addresses", func(s serverRow) any { return addresses(s.Addresses) }},
		{"Image", "image", func(s serverRow) any { return s.image }},
		{"Flavor", "flavor", func(s serverRow) any { return flavorOf(s.Flavor) }},
		{"Host", "host", func(s serverRow) any { return s.HypervisorHostname }},
		{"", "host_status", func(s serverRow) any { return s.extras.HostStatus }},
		{"", "host_down", func(s serverRow) any { return s.extras.hostDown() }},
	}
	if all {
		columns = append(columns, column[serverRow]{"Project", "project", func(s serverRow) any { return s.TenantID }})
	}
	return columns
}

func serverDetails() []column[serverRow] {
	return append(serverColumns(true), []column[serverRow]{
		{"Warning", "warning", hostWarning},
		{"Problem", "problem", func(s serverRow) any { return s.problem }},
		{"Task state", "task_state", func(s serverRow) any { return s.TaskState }},
		{"", "task", func(s serverRow) any { return s.TaskState }},
		{"Fault", "fault", func(s serverRow) any { return s.Fault.Message }},
		{"Fault details", "fault_details", func(s serverRow) any { return s.Fault.Details }},
		{"Zone", "zone", func(s serverRow) any { return s.AvailabilityZone }},
		{"Key name", "key_name", func(s serverRow) any { return s.KeyName }},
		{"", "key", func(s serverRow) any { return s.KeyName }},
		{"High availability", "high_availability", func(s serverRow) any { return s.protection }},
		{"Replica", "replica", func(s serverRow) any { return s.replica }},
		{"Scrub", "scrub", func(s serverRow) any { return s.scrub }},
		{"Security groups", "security_groups", func(s serverRow) any {
			return namesOf(s.SecurityGroups, func(g map[string]any) string { return fmt.Sprint(g["name"]) })
		}},
		{"Volumes", "volumes", func(s serverRow) any {
			return namesOf(s.AttachedVolumes, func(v servers.AttachedVolume) string { return v.ID })
		}},
		{"Description", "description", func(s serverRow) any { return s.extras.Description }},
		{"Properties", "properties", func(s serverRow) any { return s.Metadata }},
		{"Created", "created", func(s serverRow) any { return s.Created }},
		{"Updated", "updated", func(s serverRow) any { return s.Updated }},
	}...)
}

// addresses are those of a server, each with its network: lan=10.0.0.5.
func addresses(networks map[string]any) []string {
	out := []string{}
	for _, name := range slices.Sorted(maps.Keys(networks)) {
		list, _ := networks[name].([]any)
		for _, entry := range list {
			if a, ok := entry.(map[string]any); ok {
				out = append(out, fmt.Sprintf("%s=%v", name, a["addr"]))
			}
		}
	}
	return out
}

// flavorOf is the name that a server's flavor had when the server was made.
func flavorOf(flavor map[string]any) string {
	for _, field := range []string{"original_name", "id"} {
		if text, ok := flavor[field].(string); ok {
			return text
		}
	}
	return ""
}

// rows names the images of servers. Those that the user may not see keep their ID.
func (c *cloud) rows(ctx context.Context, list ...servers.Server) ([]serverRow, error) {
	names := map[string]string{}
	if len(list) > 0 {
		all, err := imageResource.list(ctx, c, nil)
		if err != nil && !client.HasStatus(err, http.StatusForbidden) { // The operator of single servers sees no images.
			return nil, err
		}
		for _, i := range all {
			names[i.ID] = i.Name
		}
		if slices.ContainsFunc(list, func(s servers.Server) bool { id, ok := s.Image["id"].(string); return ok && names[id] == "" }) {
			hidden, _ := hiddenImages.list(ctx, c, nil) // Without them, those servers show the ID.
			for _, i := range hidden {
				names[i.ID] = i.Name
			}
		}
	}
	out := make([]serverRow, 0, len(list))
	for _, s := range list {
		row := serverRow{Server: s}
		if id, ok := s.Image["id"].(string); ok {
			row.image = id
			if name := names[id]; name != "" {
				row.image = name
			}
		}
		out = append(out, row)
	}
	return out, nil
}

func newServerListCommand(f *cloudFlags) *cobra.Command {
	var opts servers.ListOpts
	var p projectFlags
	var status string
	var tags []string
	cmd := f.command("list", "List servers", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) (err error) {
		if opts.AllTenants = p.all; p.project != "" {
			if opts.TenantID, err = c.findProject(cmd.Context(), p.project); err != nil {
				return err
			}
			opts.AllTenants = p.all || c.IsAdmin()
		}
		opts.Tags = strings.Join(tags, ",")
		return c.printServers(cmd.Context(), serverQuery{opts, novaStatuses(status)})
	})
	cmd.Example = `  kilonova server list
  kilonova server list --all --host node-2     # servers of all projects on one node
  kilonova server list --filter 'name=web-*' --sort name --columns name,status,addresses
  kilonova server list --status stopped --tag web
  kilonova server list --project shop -o csv`
	p.add(f, cmd, "servers", true)
	cmd.Flags().StringVar(&opts.Host, "host", "", "list only servers on this node (administrators only)")
	cmd.Flags().StringVar(&status, "status", "", "list only servers with this status, e.g. running or ACTIVE")
	cmd.Flags().StringArrayVar(&tags, "tag", nil, "list only servers with this tag; several tags must all match")
	choices(cmd, "status", "running", "stopped", "paused", "suspended", "shelved", "error")
	return cmd
}

func (c *cloud) showServer(ctx context.Context, s servers.Server) error {
	rows, err := c.rows(ctx, s)
	if err != nil {
		return err
	}
	if rows[0].replica, err = c.replicaOf(ctx, s); err != nil {
		return err
	}
	if rows[0].replica != "" {
		if rows[0].scrub, err = c.scrubOf(ctx, s.ID); err != nil {
			return err
		}
	}
	if rows[0].protection, err = c.protectionOf(ctx, s); err != nil {
		return err
	}
	rows[0].problem = c.serverProblem(ctx, s)
	if rows[0].extras, err = c.extrasOf(ctx, s.ID); err != nil {
		return err
	}
	rows[0].dnsName = c.dnsNameOf(ctx, s.ID)
	return printOne(c.out, append(serverDetails(), notInPipes(c.out, tagsColumn, dnsNameColumn, limitsColumn)...), rows[0])
}

func newServerDeleteCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	var q confirmation
	var force bool
	remove := func(ctx context.Context, c *cloud, found servers.Server, _ string) error {
		if err := q.ifRunning(c, "Delete it and its local disks?")(found); err != nil {
			return err
		}
		if err := c.started("delete", found, deleteServer(ctx, c, found.ID, force)); err != nil {
			return err
		}
		if c.sayIfKept(ctx, found); w.wait {
			c.waits = append(c.waits, func() error { return c.awaitDeletion(ctx, found, w.limit) })
		}
		return nil
	}
	cmd := serverResource.commandForEach(f, "delete", "Delete servers, by name or ID", remove)
	cmd.Example = `  kilonova server delete web-1 web-2
  kilonova server delete --filter tags=test --filter 'age>14d' --yes`
	cmd.Flags().BoolVar(&force, "force", false, "erase the servers at once, and do not keep them in the recycle bin")
	q.add(cmd)
	w.add(cmd)
	return deleteSelected(remove).addTo(cmd)
}

func (c *cloud) awaitDeletion(ctx context.Context, s servers.Server, limit time.Duration) error {
	gone := false
	err := c.Wait(ctx, "server "+s.Name, limit, func(ctx context.Context) (string, bool, error) {
		now, err := serverResource.send(ctx, c, http.MethodGet, serverResource.pathOf(s.ID), nil)
		err = doing("watch server "+s.Name, err)
		if gone = client.IsMissing(err); gone {
			return "deleted", true, nil
		}
		if err != nil {
			return "", false, err
		}
		return cmp.Or(now.TaskState, now.Status), now.Status == statusDeleted && now.TaskState == "", nil
	})
	if err != nil || !gone {
		return err
	}
	return c.awaitRelease(ctx, s, limit)
}

func newServerPowerCommand(f *cloudFlags, verb, short, becomes string, act func(context.Context, *gophercloud.ServiceClient, string) error) *cobra.Command {
	var w waitFlags
	var cmd *cobra.Command
	cmd = serverResource.commandForEach(f, verb, short, func(ctx context.Context, c *cloud, found servers.Server, _ string) error {
		s, err := c.Compute().Client()
		if err != nil {
			return err
		}
		if err := c.started(verb, found, act(ctx, s, found.ID)); err != nil || !w.wait {
			return err
		}
		wait := func() error {
			return c.awaitReplica(ctx, found, verb, w.limit, c.finish(ctx, s, found, becomes, w.limit))
		}
		if !cmd.Flags().Changed("tag") || verb != "start" && verb != "stop" { // Named servers keep their order, and reboots roll.
			return wait()
		}
		c.waits = append(c.waits, wait)
		return nil
	})
	w.add(cmd)
	if verb == "reboot" {
		return selectByTag(cmd, "")
	}
	return selectByTag(cmd, becomes)
}

func newServerRebootCommand(f *cloudFlags) *cobra.Command {
	var hard bool
	reboot := func(ctx context.Context, s *gophercloud.ServiceClient, id string) error {
		how := servers.SoftReboot
		if hard {
			how = servers.HardReboot
		}
		return servers.Reboot(ctx, s, id, servers.RebootOpts{Type: how}).ExtractErr()
	}
	cmd := newServerPowerCommand(f, "reboot", "Reboot servers", "ACTIVE", reboot)
	cmd.Flags().BoolVar(&hard, "hard", false, "power-cycle the server without a guest shutdown")
	return cmd
}

func newConsoleLogCommand(f *cloudFlags) *cobra.Command {
	var lines int
	cmd := f.command("console-log SERVER", "Print the serial console log of a server", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			found, err := serverResource.find(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			s, err := c.Compute().Client()
			if err != nil {
				return err
			}
			text, err := servers.ShowConsoleOutput(cmd.Context(), s, found.ID, servers.ShowConsoleOutputOpts{Length: lines}).Extract()
			if err != nil {
				return doing("read the console of server "+args[0], err)
			}
			return printConsoleLog(c.out, text)
		})
	cmd.Flags().IntVar(&lines, "lines", 0, "print only this many lines from the end; 0 prints the whole log")
	return cmd
}

func printConsoleLog(out printer, text string) error {
	if out.json {
		return printJSON(out.to, map[string]string{"output": text})
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if terminal.Is(out.to) {
		text = withoutEscapes(text)
	}
	_, err := io.WriteString(out.to, text)
	return err
}
