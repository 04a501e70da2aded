package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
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
	feed        *standbySchedule // for the other direction
}

// sharedTarget is a repository as the cluster that writes to it and the one that reads it know it.
type sharedTarget struct{ writer, reader backupTarget }

func newStandbySwitchCommand() *cobra.Command {
	s := &siteSwitch{}
	cmd := clusterCommand("switch STANDBY", "Move a project here from the cluster that runs it, with no lost write", cobra.ExactArgs(1), s.run)
	cmd.Long = `Move a project, or some of its servers, from the cluster that runs them to this one. That cluster tries its target,
shuts the servers down, and takes a last backup of each. If that fails, it starts them again. This cluster compares
its copies with exactly those backups, and starts them. The direction is then reversed: this cluster backs the project
up often enough for the standby's maximum age, and the old servers become its standby.

For that, the other cluster must read a backup target of this one, which "kilonova standby create --from" sets up.
The clusters carry the switch through if the command is interrupted. "kilonova standby where" shows how far it is.`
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
	if _, err := siteResource.list(cmd.Context(), l, nil); client.HasStatus(err, http.StatusNotFound) {
		return errors.New("this cluster must be upgraded first, because its release cannot take a handover")
	}
	s.req.Handover = "pending" // The check then fails if a node here is too old for a handover.
	if s.standby, err = l.checkActivation(cmd.Context(), args[0], s.req); err != nil {
		return err
	}
	if s.there, err = connectCloud(cmd, s.from); err != nil {
		return err
	}
	defer s.there.Close()
	forward, backward, err := s.findTargets(cmd.Context())
	if err != nil {
		return err
	}
	if err := s.confirm.ask(l.out, "Shut the servers of %s down at %s, and start them here?", s.standby.ProjectName, s.from); err != nil {
		return err
	}
	if err := s.handOver(forward, backward); err != nil {
		return err
	}
	s.standby, err = l.activate(cmd, s.standby.ID, s.req, &s.wait)
	if a := s.standby.Activation; err != nil && a != nil && len(a.Started) > 0 {
		return errors.Join(err, errors.New("the servers that were activated run here; remove the causes, and run the command again"))
	} else if err != nil {
		return errors.Join(err, s.describeOtherSite())
	}
	if !s.noReverse {
		if err := s.awaitReverse(); err != nil {
			return fmt.Errorf("the servers have moved, but have no standby at %s: %w", s.from, err)
		}
	}
	if a := s.standby.Activation; a != nil {
		err = s.wait.untilIdle(cmd, l, a.Started...)
	}
	return errors.Join(err, l.out.result(s.standby))
}

// connectCloud logs in to the other site.
func connectCloud(cmd *cobra.Command, name string) (l *clusterClient, err error) {
	f := &cloudFlags{cloudName: name, second: true}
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
	ours, err := targetResource.list(ctx, s.here, nil)
	if err != nil {
		return forward, backward, err
	}
	theirs, err := targetResource.list(ctx, s.there, nil)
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

// handOver begins the handover, which the other cluster carries through. It first makes sure that this one will back
// the project up often enough for the old servers to follow.
func (s *siteSwitch) handOver(forward, backward sharedTarget) error {
	ctx, project := s.cmd.Context(), s.standby.ProjectID
	if _, err := siteResource.list(ctx, s.there, nil); client.HasStatus(err, http.StatusNotFound) {
		return fmt.Errorf("the cluster of cloud %s must be upgraded first, because its release cannot name its last backups", s.from)
	}
	req := clusterapi.HandOver{Servers: s.req.Servers, Target: forward.writer.ID}
	if !s.noReverse {
		req.StandbyTarget, req.MaxAgeSeconds = backward.reader.ID, s.standby.MaxAgeSeconds
		if old, err := standbyResource.find(ctx, s.there, project); err == nil {
			req.MaxAgeSeconds = old.MaxAgeSeconds
		} else if !client.IsMissing(err) {
			return fmt.Errorf("read the project's standby at %s: %w", s.from, err)
		}
		maxAge := time.Duration(req.MaxAgeSeconds) * time.Second
		s.feed = &standbySchedule{at: s.here, project: project, target: &backward.writer, maxAge: maxAge, every: min(backupIntervalFor(maxAge), 5*time.Minute)}
		if err := s.feed.find(ctx); err != nil {
			return err
		}
		if err := s.feed.ensure(ctx); err != nil {
			return err
		}
	}
	begun, err := callWith(ctx, s.there, clusterapi.BeginHandover.At(project), req)
	if s.req.Handover = begun.Code; len(s.req.Servers) > 0 {
		s.req.Servers = begun.Servers // A name may mean another server here.
	}
	return err
}

// describeOtherSite returns an error that says what has become of the servers at the other cluster.
func (s *siteSwitch) describeOtherSite() error {
	site, err := s.there.siteOf(s.cmd.Context(), s.standby.ProjectID)
	switch {
	case err != nil || site.Handover == nil:
		return fmt.Errorf("\"kilonova standby where\" at %s says where the project runs", s.from)
	case site.Handover.Status == "failed":
		return fmt.Errorf("the handover has failed, so the servers start again at %s: %s", s.from, site.Handover.Fault)
	case len(site.KeptOff) == 0:
		return nil
	}
	return fmt.Errorf("the servers stay off at %s; run the command again, or start them there with \"kilonova standby reclaim\"", s.from)
}

// reverseWait is how long a switch waits for the other cluster to notice the activation, which it tries every 10 seconds.
const reverseWait = 25 * time.Second

// awaitReverse waits for the other cluster to make the old servers a standby, which it does by itself.
func (s *siteSwitch) awaitReverse() error {
	if err := s.feed.runNow(s.cmd.Context()); err != nil {
		return err
	}
	began := time.Now()
	return s.wait.until(s.cmd, "project "+s.standby.ProjectName, func(ctx context.Context) (workState, error) {
		site, err := s.there.siteOf(ctx, s.standby.ProjectID)
		switch h := site.Handover; {
		case err != nil:
			return workState{}, err
		case h != nil && h.Fault != "":
			return workState{}, errors.New(h.Fault)
		case h != nil && h.Status == "taken":
			printLine(s.here.text, "The old servers at %s become their standby.", s.from)
		case time.Since(began) > reverseWait:
			printLine(s.cmd.ErrOrStderr(), "Note: the old servers at %s become their standby once that cluster has read this one's target.", s.from)
		default:
			return workState{text: "reversing the direction", percent: -1}, nil
		}
		return workState{done: true}, nil
	})
}
