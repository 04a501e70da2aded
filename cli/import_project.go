package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/importer"
)

// projectMoveFlags are the flags of `import project`.
type projectMoveFlags struct {
	importer.MoveOptions
	source      importer.Source
	networkMap  []string
	yes, dryRun bool
}

func newImportProjectCommand(f *cloudFlags) *cobra.Command {
	var q projectMoveFlags
	cmd := f.command("project SOURCE PROJECT", "Move a whole project from another OpenStack cloud, with its IDs and addresses", cobra.ExactArgs(2), q.run)
	cmd.Long = cmd.Short + ".\n\nSOURCE is openstack://CLOUD, with the cloud's name in clouds.yaml."
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.Example = "  kilonova import project openstack://old shop --dry-run\n  kilonova import project openstack://old shop --shutdown --network-map provider=lan"
	fl := cmd.Flags()
	fl.BoolVar(&q.dryRun, "dry-run", false, "only show the plan, for which scratch volumes are made and deleted at the source")
	fl.BoolVarP(&q.yes, "yes", "y", false, "do not ask")
	fl.BoolVar(&q.Shutdown, "shutdown", false, "stop the servers and disable the routers at the source, and turn them on here")
	fl.BoolVar(&q.Start, "start", false, "also turn on the servers and routers that were off")
	fl.StringVar(&q.As, "as", "", "name of the project here")
	fl.StringVar(&q.Rehearse, "rehearse", "", "make an isolated copy with this `name` and new IDs, while the source runs on")
	fl.BoolVar(&q.NewIDs, "new-ids", false, "give everything new IDs, to move a project a second time (needs --as)")
	fl.BoolVar(&q.AcceptOpenBalancers, "accept-open-balancers", false, "also move load balancers that would admit more clients here")
	fl.StringVar(&q.MachineType, "machine-type", "", "machine type of servers whose own the source does not tell: pc or q35 (default: pc)")
	fl.StringVar(&q.TransferFormat, "transfer-format", "", "format in which volumes are requested: raw or qcow2 (default: the first that works)")
	fl.StringVar(&q.VolumeType, "volume-type", "", "type of all volumes (default: the one with the same name, or the default)")
	fl.StringVar(&q.ExternalNetwork, "external-network", "", "network for gateways and floating IPs (default: the one with the same name)")
	fl.StringArrayVar(&q.networkMap, "network-map", nil, "SOURCE=NETWORK: the network here for one of the source; may be given more than once")
	fl.StringArrayVar(&q.Skip, "skip", nil, "ID of a server, volume, image, router or load balancer to leave behind; may be given more than once")
	fl.StringVar(&q.source.TempDir, "temp-dir", importer.DefaultTempDir, "folder for the disks that do not come in the format raw")
	fl.DurationVar(&q.source.Timeout, "source-timeout", importer.DefaultTimeout, "how long the source may be silent")
	fl.DurationVar(&q.ShutdownWait, "shutdown-timeout", 10*time.Minute, "how long to wait until the servers have stopped")
	choices(cmd, "machine-type", "pc", "q35")
	choices(cmd, "transfer-format", "raw", "qcow2")
	for _, other := range []string{"as", "new-ids", "shutdown"} {
		cmd.MarkFlagsMutuallyExclusive("rehearse", other)
	}
	return cmd
}

func (q *projectMoveFlags) run(cmd *cobra.Command, c *cloud, args []string) (err error) {
	if q.NetworkMap, err = flagPairs("network-map", q.networkMap); err != nil {
		return err
	}
	q.FindProject = func(ctx context.Context, source *client.Cloud) (importer.Project, error) {
		found, err := projectResource.find(ctx, &cloud{Cloud: source}, args[1])
		return importer.Project{ID: found.ID, Name: found.Name, Description: found.Description}, err
	}
	m, err := importer.PlanMove(cmd.Context(), c.Cloud, sourceAt(cmd, q.source, args[0]), q.MoveOptions)
	if err != nil {
		return err
	}
	defer m.Close()
	if m.IsComplete() {
		return q.repeat(cmd.Context(), c, m)
	}
	plan := m.Summary()
	printPlan(c.prose(), "", m.Decisions(), plan.Notes, plan.Refusals)
	switch {
	case len(plan.Refusals) > 0:
		return errors.Join(c.out.result(plan), errors.New("nothing was changed, because the plan has refusals"))
	case q.dryRun:
		return c.out.result(plan)
	case m.NeedsShutdown() != nil:
		return m.NeedsShutdown()
	case !q.yes && !hasTerminal(cmd):
		return errors.New("nothing was changed: give --yes to accept the plan")
	case !q.yes:
		if err := askYes(cmd, "Move the project?"); err != nil {
			return err
		}
	}
	err = m.Run(cmd.Context())
	moved := m.Summary()
	isOld := func(note string) bool { return slices.Contains(plan.Notes, note) }
	printPlan(c.Notes, "", nil, slices.DeleteFunc(slices.Clone(moved.Notes), isOld), nil)
	if err != nil {
		return fmt.Errorf("the move is not complete, and continues if you repeat the command: %w", err)
	}
	if q.Rehearse != "" {
		c.out.say("The rehearsal is in the project %s. The source has not changed.", q.Rehearse)
	} else {
		c.out.say("The project has moved. At the source, its servers stay locked and its routers disabled.")
	}
	return c.out.result(moved)
}

// repeat adds the key pairs that a complete move could not create.
func (q *projectMoveFlags) repeat(ctx context.Context, c *cloud, m *importer.Move) (err error) {
	if err := m.Outdated(); err != nil {
		return err
	}
	if !q.dryRun {
		err = m.Run(ctx)
	}
	s := m.Summary()
	printPlan(c.Notes, "", nil, s.Notes, nil)
	c.out.say("The project has already moved. Only missing key pairs are added.")
	return errors.Join(err, c.out.result(attributes{"project_id": s.ProjectID, "status": s.Status, "notes": s.Notes}))
}
