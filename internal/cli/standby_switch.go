package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// siteSwitch moves servers from the cluster that runs them to the one that has their standby.
type siteSwitch struct {
	from      string
	req       clusterapi.NewStandbyActivation
	mapping   networkMapping
	noReverse bool
	confirm   confirmation
	wait      backupWait

	cmd         *cobra.Command
	here, there *clusterClient
	standby     standby
	recorded    bool // the other cluster remembers which servers it has handed over
}

// sharedTarget is a repository as the cluster that writes to it and the one that reads it know it.
type sharedTarget struct{ writer, reader backupTarget }

func newStandbySwitchCommand() *cobra.Command {
	s := &siteSwitch{}
	cmd := clusterCommand("switch STANDBY", "Move a project here from the cluster that runs it, with no lost write", cobra.ExactArgs(1), s.run)
	cmd.Long = `Move a project, or some of its servers, from the cluster that runs them to this one. The command shuts the servers
down there and keeps them off, takes a last backup, and activates the standby here. It then reverses the direction:
this cluster backs the project up often enough for the standby's maximum age, and the old servers become its standby.

For that, the other cluster must read a backup target of this one, which "kilonova standby create --from" sets up.
If the command stops early, run it again, or run "kilonova standby reclaim" at the other cluster.`
	cmd.Example = "  kilonova standby switch shop --from production\n  kilonova standby switch shop --from production --server web-1"
	f := cmd.Flags()
	f.StringVar(&s.from, "from", "", "cloud of clouds.yaml with an administrator of the cluster that runs the project")
	f.StringArrayVar(&s.req.Servers, "server", nil, "move only this server, by name or ID (repeatable)")
	f.BoolVar(&s.noReverse, "no-reverse", false, "do not make the old servers a standby; they stay off")
	f.DurationVar(&s.wait.limit, "timeout", 0, "maximum time to wait for each step (default: no limit)")
	_ = cmd.MarkFlagRequired("from") // It fails only for a flag that does not exist.
	s.mapping.addFlags(cmd)
	s.confirm.add(cmd)
	return cmd
}

func (s *siteSwitch) run(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
	s.cmd, s.here, s.req.ExternalNetwork = cmd, l, s.mapping.external
	if s.req.Networks, err = s.mapping.networks(); err != nil {
		return err
	}
	if s.standby, err = l.checkActivation(cmd.Context(), args[0], s.req); err != nil {
		return err
	}
	if s.there, err = connectCloud(cmd, s.from); err != nil {
		return err
	}
	defer s.there.close()
	forward, backward, err := s.findTargets(cmd.Context())
	if err != nil {
		return err
	}
	if err := s.confirm.ask(l.out, "Shut the servers of %s down at %s, and start them here?", s.standby.ProjectName, s.from); err != nil {
		return err
	}
	if err := s.stopAndSave(forward.writer); err != nil {
		return fmt.Errorf("%w; run the command again, or start the servers at %s with \"kilonova standby reclaim\"", err, s.from)
	}
	if s.standby, err = l.activate(cmd, s.standby.ID, s.req, &s.wait); err != nil {
		return fmt.Errorf("%w; the servers stay off at %s", err, s.from)
	}
	if !s.noReverse {
		if err := s.reverse(cmd.Context(), backward); err != nil {
			return fmt.Errorf("the servers have moved, but have no standby at %s: %w", s.from, err)
		}
		printLine(l.text, "The old servers at %s become their standby.", s.from)
	}
	if a := s.standby.Activation; a != nil {
		err = s.wait.untilIdle(cmd, l, a.Started...)
	}
	return errors.Join(err, l.out.result(s.standby))
}

// connectCloud logs in to the other site.
func connectCloud(cmd *cobra.Command, name string) (l *clusterClient, err error) {
	f := &cloudFlags{cloudName: name}
	creds, err := f.credentials(cmd)
	var c *cloud
	if err == nil {
		c, err = f.logInToProject(cmd, creds)
	}
	if err == nil {
		l, err = c.cluster()
	}
	if err != nil {
		return nil, fmt.Errorf("reach the cluster of cloud %s: %w", name, err)
	}
	return l, nil
}

// findTargets returns the target that the standby reads, and one for the other direction.
func (s *siteSwitch) findTargets(ctx context.Context) (forward, backward sharedTarget, err error) {
	ours, err := targetResource.list(ctx, s.here.get, nil)
	if err != nil {
		return forward, backward, err
	}
	theirs, err := targetResource.list(ctx, s.there.get, nil)
	if err != nil {
		return forward, backward, err
	}
	for _, our := range ours {
		i := slices.IndexFunc(theirs, func(t backupTarget) bool { return t.RepositoryID == our.RepositoryID && t.ID != our.ID })
		switch {
		case i < 0:
		case our.ID == s.standby.TargetID && !theirs[i].ReadOnly:
			forward = sharedTarget{theirs[i], our}
		case !our.ReadOnly && theirs[i].ReadOnly && (backward.writer.ID == "" || our.Default):
			backward = sharedTarget{our, theirs[i]}
		}
	}
	switch {
	case forward.writer.ID == "":
		err = fmt.Errorf("the cluster of cloud %s does not write to the standby's target %s", s.from, s.standby.TargetName)
	case backward.writer.ID == "" && !s.noReverse:
		err = fmt.Errorf("the cluster of cloud %s reads no target of this one: run \"kilonova standby create --from\", or pass --no-reverse", s.from)
	}
	return forward, backward, err
}

// stopAndSave hands the servers over, backs them up once they are off, and has the activation insist on those backups.
func (s *siteSwitch) stopAndSave(target backupTarget) error {
	var moved clusterapi.HandedOver
	err := s.wait.until(s.cmd, "project "+s.standby.ProjectName, func(ctx context.Context) (_ workState, err error) {
		moved, err = s.there.handOver(ctx, s.standby.ProjectID, "hand-over", clusterapi.HandOver{Servers: s.req.Servers})
		return workState{text: fmt.Sprint("servers shutting down: ", moved.Running), percent: -1, done: moved.Running == 0}, err
	})
	if err != nil {
		return err
	}
	if s.recorded = moved.Recorded; len(s.req.Servers) > 0 {
		s.req.Servers = moved.Servers // A name may mean another server here.
	}
	run, err := s.runBackups(target)
	if err != nil {
		return err
	}
	all, err := backupResource.list(s.cmd.Context(), s.there.get, url.Values{"schedule": {run.ID}})
	if err != nil {
		return err
	}
	for _, b := range all {
		if b.Created.Before(*run.LastRun) || len(s.req.Servers) > 0 && !slices.Contains(moved.Servers, b.Source.ID) {
			continue
		}
		if b, err = s.wait.whileStatus(s.cmd, s.there, b, "creating"); err != nil {
			return err
		} else if b.Status == "error" {
			return fmt.Errorf("the last backup of %s failed: %s", b.Source.Name, b.Fault)
		}
	}
	s.req.NotBefore = run.LastRun
	return nil
}

// runBackups requests a backup of all that the project has at the other cluster. It uses a schedule of its own, whose
// backups leave no volume out, do not count against the quota, and replace those of earlier switches.
func (s *siteSwitch) runBackups(target backupTarget) (backupSchedule, error) {
	ctx, name := s.cmd.Context(), "switch-"+s.standby.ProjectID
	b, err := scheduleResource.find(ctx, s.there.get, name)
	req := clusterapi.BackupScheduleRequest{TargetID: target.ID}
	if hasStatus(err, http.StatusNotFound) {
		req.Name, req.ProjectID, req.Project, req.Schedule, req.Enabled = name, s.standby.ProjectID, true, "0 0 * * *", new(false)
		req.Keep = map[string]int{"last": 1}
		b, err = scheduleResource.send(ctx, s.there, http.MethodPost, "", req)
	} else if err == nil && b.TargetID != target.ID {
		b, err = scheduleResource.send(ctx, s.there, http.MethodPatch, "/"+b.ID, req)
	}
	if err == nil {
		b, err = scheduleResource.send(ctx, s.there, http.MethodPost, "/"+b.ID+"/run", nil)
	}
	if err != nil {
		return b, err
	}
	id := b.ID
	err = s.wait.until(s.cmd, "project "+s.standby.ProjectName, func(ctx context.Context) (_ workState, err error) {
		b, err = scheduleResource.find(ctx, s.there.get, id)
		return workState{text: "requesting the last backups", percent: -1, done: !b.Running && b.LastRun != nil}, err
	})
	if err == nil && b.LastFault != "" && len(s.req.Servers) == 0 {
		err = fmt.Errorf("the last backups failed: %s", b.LastFault)
	}
	return b, err
}

// reverse has this cluster back the project up, and the other one keep its standby.
func (s *siteSwitch) reverse(ctx context.Context, target sharedTarget) error {
	project := s.standby.ProjectID
	req := clusterapi.NewStandby{Project: project, Target: target.reader.ID, MaxAgeSeconds: s.standby.MaxAgeSeconds, Overwrite: true, HandedOver: s.recorded}
	if old, err := standbyResource.find(ctx, s.there.get, project); err == nil {
		req.MaxAgeSeconds, req.Networks, req.ExternalNetwork = old.MaxAgeSeconds, old.Networks, old.ExternalNetwork
	}
	maxAge := time.Duration(req.MaxAgeSeconds) * time.Second
	feed := &standbySchedule{at: s.here, project: project, target: &target.writer, maxAge: maxAge, every: min(backupIntervalFor(maxAge), 5*time.Minute)}
	if err := feed.find(ctx); err != nil {
		return err
	}
	if err := feed.ensure(ctx); err != nil {
		return err
	}
	if err := feed.runNow(ctx); err != nil {
		return err
	}
	_, err := standbyResource.send(ctx, s.there, http.MethodPost, "", req)
	return err
}
