package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// standbyCreation is one call of "standby create".
type standbyCreation struct {
	req           clusterapi.NewStandby // has only what was given
	maxAge        time.Duration
	mapping       networkMapping
	clearNetworks bool
	wait          backupWait

	cmd  *cobra.Command
	here *clusterClient
	all  []standby // before the call
}

func newStandbyCreateCommand() *cobra.Command {
	c := &standbyCreation{}
	p := &sitePairing{standbyCreation: c}
	cmd := clusterCommand("create PROJECT", "Create the standby of a project, or change its settings", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := errors.Join(p.checkFlags(cmd), c.begin(cmd, l, args[0])); err != nil {
			return err
		} else if p.from != "" {
			return p.run()
		}
		return c.run()
	})
	cmd.Long = `Create the standby of a project that another cluster runs. The standby follows the project's new, grown and deleted
servers and volumes, and fetches only the chunks that have changed. It keeps what was deleted for 7 days.

With --from, the command sets up what the two clusters lack for that and for the way back: in each direction, a backup
target that one writes to and the other reads, and a schedule that meets --max-age. It shows its plan, and waits for
the first backups and copies. --dir or --s3 says where the first site's backups go, and --reverse-dir or --reverse-s3
where this site's go. Each is an empty place that both sites reach. Without them, the command uses the targets that
the clusters already share, or else their default targets. It never shares one that may hold a cluster's state.

With --target alone, the other cluster already backs the project up to that target, which may be read-only here.

The command can be repeated, and keeps the settings that are not given.

For a failback, use --overwrite at the first site. Those of its own servers and volumes that the second site has taken
over then become the standby. Each is first backed up here, because it loses what it wrote since the copy that was activated.`
	cmd.Example = `  kilonova standby create shop --from production --dir /mnt/to-site-2 --reverse-dir /mnt/to-site-1 --max-age 15m
  kilonova standby create shop --target production --network lan=lan-site2
  kilonova standby create shop --target second-site --overwrite`
	f := cmd.Flags()
	f.StringVar(&c.req.Target, "target", "", "this cluster's target that has the project's backups")
	f.DurationVar(&c.maxAge, "max-age", cluster.DefaultStandbyMaxAge, "age from which the standby counts as too old")
	f.StringVar(&c.req.As, "as", "", "name of the project in this cluster (default: the saved name)")
	f.BoolVar(&c.req.Overwrite, "overwrite", false, "overwrite this cluster's own servers and volumes that the other has taken over")
	f.BoolVar(&c.clearNetworks, "clear-networks", false, "forget the --network and --external-network of earlier calls")
	c.mapping.addFlags(cmd)
	p.addFlags(cmd)
	return c.wait.addFlags(cmd)
}

func (c *standbyCreation) begin(cmd *cobra.Command, l *clusterClient, project string) (err error) {
	if c.maxAge < time.Minute || c.maxAge > cluster.MaxStandbyAge {
		return usagef("--max-age must be from 1m to a year")
	}
	c.cmd, c.here, c.req.Project = cmd, l, project
	if c.req.Networks, err = c.mapping.networks(); err != nil {
		return err
	}
	c.all, err = standbyResource.list(cmd.Context(), l, nil)
	return err
}

// existing returns the standby that matches, or one without an ID.
func (c *standbyCreation) existing(matches func(standby) bool) standby {
	if i := slices.IndexFunc(c.all, matches); i >= 0 {
		return c.all[i]
	}
	return standby{}
}

func (c *standbyCreation) run() error {
	old := c.existing(func(s standby) bool {
		named := s.ProjectID == c.req.Project || s.ProjectName == cmp.Or(c.req.As, c.req.Project)
		return named && slices.Contains([]string{"", s.TargetID, s.TargetName}, c.req.Target)
	})
	if c.req.Target == "" && old.ID == "" {
		return usagef("give --from with the other cluster's cloud, or --target with the target that has its backups")
	}
	s, err := c.put(old)
	if other := c.existing(func(x standby) bool { return x.ID == s.ID }); err == nil && other.ID != old.ID {
		// Only the cluster knows the name that the project has at the first site, so it has just replaced the settings.
		s, err = callWith(c.cmd.Context(), c.here, clusterapi.CreateStandby, c.over(other))
	}
	if err != nil {
		return err
	}
	if s, err = c.awaitCopies(s); s.ID == "" {
		return err
	}
	return errors.Join(err, standbyResource.print(c.here, s))
}

// over returns the request that changes an existing standby, or one without an ID, only where flags were given.
// An overwrite is never repeated, because it would cover a takeover that the operator has not seen.
func (c *standbyCreation) over(old standby) clusterapi.NewStandby {
	req := c.req
	req.Target, req.MaxAgeSeconds = cmp.Or(req.Target, old.TargetID), int64(c.maxAge/time.Second)
	if !c.cmd.Flags().Changed("max-age") {
		req.MaxAgeSeconds = cmp.Or(old.MaxAgeSeconds, req.MaxAgeSeconds)
	}
	if c.clearNetworks {
		old.Networks, old.ExternalNetwork = nil, ""
	}
	req.Networks, req.ExternalNetwork = map[string]string{}, cmp.Or(c.mapping.external, old.ExternalNetwork)
	maps.Copy(req.Networks, old.Networks)
	maps.Copy(req.Networks, c.req.Networks)
	return req
}

// keeps reports whether the call leaves a standby as it is.
func (c *standbyCreation) keeps(old standby) bool {
	req := c.over(old)
	names := c.here.nameLookup(c.cmd.Context())(append(slices.Collect(maps.Values(old.Networks)), old.ExternalNetwork))
	same := func(id, given string) bool { return id == given || given != "" && names[id].Name == given }
	return old.ID != "" && old.Status != "active" && old.Status != "inactive" && !req.Overwrite && req.MaxAgeSeconds == old.MaxAgeSeconds &&
		(req.Target == old.TargetID || req.Target == old.TargetName) &&
		maps.EqualFunc(old.Networks, req.Networks, same) && same(old.ExternalNetwork, req.ExternalNetwork)
}

// put creates a standby, or changes an existing one.
func (c *standbyCreation) put(old standby) (standby, error) {
	s, err := old, error(nil)
	if !c.keeps(old) {
		s, err = callWith(c.cmd.Context(), c.here, clusterapi.CreateStandby, c.over(old))
	}
	if err == nil && old.Overwrite && !s.Overwrite {
		printLine(c.cmd.ErrOrStderr(), "Note: the earlier --overwrite has ended. What it has already taken stays in the standby.")
	}
	if err == nil && c.req.As != "" && c.req.As != s.ProjectName {
		printLine(c.cmd.ErrOrStderr(), "Note: --as was not applied, because the project exists here as %s. \"kilonova project set --name\" renames it.", s.ProjectName)
	}
	return s, err
}

// takeoverWait is how long an overwrite waits for a takeover to be noticed. A standby scans its target at once, and
// then every 10 seconds. Tests change it.
var takeoverWait = 25 * time.Second

// awaitCopies waits for the first copy of each server and volume. If the wait itself fails, the standby has no ID.
func (c *standbyCreation) awaitCopies(s standby) (standby, error) {
	id, busyAt, idle := s.ID, time.Now(), false
	err := c.wait.until(c.cmd, "standby "+s.ProjectName, func(ctx context.Context) (_ workState, err error) {
		const text = "copying its servers and volumes"
		// The list is much cheaper, because it does not try an activation.
		all, err := standbyResource.list(ctx, c.here, nil)
		if err != nil || slices.ContainsFunc(all, func(x standby) bool { return x.ID == id && isCopying(x) }) {
			busyAt = time.Now()
			return workState{text: text, percent: -1}, err
		}
		if s, err = standbyResource.find(ctx, c.here, id); err != nil {
			return workState{}, err
		}
		known := len(s.Problems) > 0 || s.Status != "filling"
		if !known && s.Overwrite && len(s.Members) == 0 {
			if busy, err := c.preparesOverwrite(ctx, s); err != nil || !busy {
				idle = time.Since(busyAt) > takeoverWait
				return workState{text: "looking for a takeover", percent: -1, done: idle}, err
			}
		}
		busyAt = time.Now()
		return workState{text: text, percent: -1, done: known && !isCopying(s)}, nil
	})
	switch {
	case err != nil:
		return standby{}, err
	case idle:
		return c.withdrawOverwrite(s)
	case s.Fault != "":
		return s, fmt.Errorf("the standby is incomplete, and keeps trying: %s", s.Fault)
	}
	for _, p := range s.Problems {
		printLine(c.cmd.ErrOrStderr(), "Note: %s", problemText(p))
	}
	return s, nil
}

func isCopying(s standby) bool {
	return slices.ContainsFunc(s.Members, func(m clusterapi.StandbyMember) bool { return m.Status == "filling" })
}

// withdrawOverwrite ends a call that has found no takeover. Its consent would cover one that comes just afterwards.
func (c *standbyCreation) withdrawOverwrite(s standby) (_ standby, err error) {
	failure := fmt.Errorf("the standby has nothing to copy, because the target %s shows no takeover of this cluster's servers or volumes. "+
		"The other site must activate them and back them up there. Run the command again once \"kilonova status\" reports the takeover", s.TargetName)
	if req := c.over(s); req.Overwrite {
		req.Project, req.Overwrite = s.ProjectID, false
		if s, err = callWith(c.cmd.Context(), c.here, clusterapi.CreateStandby, req); err != nil {
			err = fmt.Errorf("--overwrite still applies for up to a minute: %w", err)
		}
	}
	return s, errors.Join(failure, err)
}

// preparesOverwrite reports whether this cluster is stopping or saving what a standby is to overwrite.
func (c *standbyCreation) preparesOverwrite(ctx context.Context, s standby) (bool, error) {
	off, err := c.here.takenOver(ctx)
	if err != nil || slices.ContainsFunc(off, func(in clusterapi.ListedInstance) bool { return in.Project.ID == s.ProjectID && in.Task != "" }) {
		return true, err
	}
	saving, err := backupResource.list(ctx, c.here, url.Values{"project_id": {s.ProjectID}, "status": {"creating"}})
	return len(saving) > 0, err
}
