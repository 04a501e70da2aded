package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// confirmOff has the operator confirm that servers do not run in another cluster. A script must pass --yes.
func confirmOff(cmd *cobra.Command, l *clusterClient, yes bool, where string) error {
	switch {
	case yes:
		return nil
	case !l.out.forPeople() || !hasTerminal(cmd):
		return fmt.Errorf("servers that still run at %s would run twice: make sure that they do not, then pass --yes", where)
	}
	return askYes(cmd, fmt.Sprintf("Servers that still run at %s would run twice. Are they off?", where))
}

func newStandbyActivateCommand() *cobra.Command {
	var req clusterapi.NewStandbyActivation
	var before string
	var yes bool
	var mapping networkMapping
	var wait backupWait
	cmd := clusterCommand("activate STANDBY", "Start a standby's servers", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
		if req.Before, err = readBefore(cmd.ErrOrStderr(), before, time.Now()); err != nil {
			return err
		}
		if req.Networks, err = mapping.networks(); err != nil {
			return err
		}
		if req.ExternalNetwork = mapping.external; req.Before != nil {
			if err := l.printStepBack(cmd, args[0], req); err != nil {
				return err
			}
		}
		if req.DryRun {
			s, err := l.checkActivation(cmd.Context(), args[0], req)
			if err != nil {
				return err
			}
			for _, note := range s.Notes {
				printLine(cmd.ErrOrStderr(), "Note: %s", note)
			}
			l.out.say("Nothing stands in the way of an activation.")
			return l.out.result(s)
		}
		if err := confirmOff(cmd, l, yes, "the first site"); err != nil {
			return err
		}
		s, err := l.activate(cmd, args[0], req, &wait)
		if s.Activation == nil {
			return err
		}
		return errors.Join(err, wait.untilIdle(cmd, l, s.Activation.Started...), l.out.result(s))
	})
	cmd.Long = `Activate a standby: create the project's networks, routers and floating IPs, and start its servers in their start
order. A server that was stopped stays so. Each first gets its newest backup, or starts from its present copy if the
target cannot be read. Run the command again for what it has left out.

This cluster cannot know whether the servers still run at the first site, so you must confirm that they do not.
Each server is backed up here at once, and the first site keeps it off once it sees that backup. Afterwards, give the
project a backup schedule here.`
	cmd.Example = "  kilonova standby activate shop --network lan=lan-site2\n  kilonova standby activate shop --before '2026-12-24 18:00'"
	f := cmd.Flags()
	f.BoolVarP(&yes, "yes", "y", false, "confirm that the servers do not run at the first site")
	f.StringVar(&before, "before", "", "first step back to the last backups before this local time, such as '2026-12-24 18:00'")
	f.BoolVar(&req.Now, "now", false, "start from the present copies, without waiting for newer backups")
	f.StringArrayVar(&req.Servers, "server", nil, "activate only this server, by name or ID (repeatable)")
	f.BoolVar(&req.DryRun, "dry-run", false, "only say what an activation would fail at")
	f.StringVar(&req.Handover, "handover", "", "start from exactly the last backups of the other site's handover with this `CODE`")
	cmd.MarkFlagsMutuallyExclusive("before", "now", "handover")
	mapping.addFlags(cmd)
	return wait.addFlags(cmd)
}

// printStepBack shows the backup that each server would get from an activation with a time.
func (l *clusterClient) printStepBack(cmd *cobra.Command, name string, req clusterapi.NewStandbyActivation) error {
	req.DryRun = true
	s, err := callWith(cmd.Context(), l, clusterapi.ActivateStandby.At(name), req)
	for _, m := range s.Members {
		if m.StepsBackTo != nil {
			printLine(cmd.ErrOrStderr(), "The %s %s gets its backup from %s.", m.Kind, cmp.Or(m.Name, m.ID), cell(*m.StepsBackTo))
		} else if m.Kind == "server" && len(req.Servers) == 0 {
			printLine(cmd.ErrOrStderr(), "The server %s has no backup from before that time, and stays off.", cmp.Or(m.Name, m.ID))
		}
	}
	return err
}

// checkActivation returns an error for what an activation would fail at.
func (l *clusterClient) checkActivation(ctx context.Context, name string, req clusterapi.NewStandbyActivation) (standby, error) {
	req.DryRun = true
	s, err := callWith(ctx, l, clusterapi.ActivateStandby.At(name), req)
	return s, errors.Join(err, problemsError("an activation would fail", s.Obstacles))
}

func problemsError(what string, problems []clusterapi.StandbyProblem) error {
	var all []error
	for _, p := range problems {
		all = append(all, fmt.Errorf("%s: %s", what, problemText(p)))
	}
	return errors.Join(all...)
}

// activate activates a standby, and waits until each server is starting or was left out.
func (l *clusterClient) activate(cmd *cobra.Command, name string, req clusterapi.NewStandbyActivation, wait *backupWait) (standby, error) {
	req.Confirm = true
	s, err := callWith(cmd.Context(), l, clusterapi.ActivateStandby.At(name), req)
	if err != nil || wait.skip {
		return s, err
	}
	id := s.ID
	err = wait.until(cmd, "standby "+s.ProjectName, func(ctx context.Context) (workState, error) {
		now, err := standbyResource.find(ctx, l, id)
		if err == nil && (now.Activation == nil || !now.Activation.BeganAt.Equal(s.Activation.BeganAt)) {
			err = errors.New("the standby was changed before the activation had ended, so its result is not known")
		}
		if err != nil {
			return workState{}, err
		}
		s = now
		return workState{text: fmt.Sprint("servers activated: ", len(s.Activation.Started)), percent: -1, done: s.Activation.EndedAt != nil}, nil
	})
	if err != nil {
		return s, err
	}
	for _, note := range s.Activation.Notes {
		printLine(cmd.ErrOrStderr(), "Note: %s", note)
	}
	printLine(l.text, "Servers activated in project %s: %d.", s.ProjectName, len(s.Activation.Started))
	if s.Activation.Problems != nil {
		return s, problemsError("not activated", s.Activation.Problems)
	}
	return s, problemsError("not activated", s.Problems)
}

func newStandbyReclaimCommand() *cobra.Command {
	var req clusterapi.HandOver
	var yes bool
	cmd := clusterCommand("reclaim PROJECT", "Start servers again that were handed over to another cluster", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := confirmOff(cmd, l, yes, "the other site"); err != nil {
			return err
		}
		off, err := l.takenOver(cmd.Context())
		if err != nil {
			return err
		}
		done, err := callWith(cmd.Context(), l, clusterapi.Reclaim.At(args[0]), req)
		if err != nil {
			return err
		}
		var left []string
		if len(req.Servers) > 0 { // The response has each server that was named.
			isOff := func(id string) bool {
				return slices.ContainsFunc(off, func(in clusterapi.ListedInstance) bool { return in.ID == id })
			}
			left = slices.DeleteFunc(slices.Clone(done.Servers), isOff)
			done.Servers = slices.DeleteFunc(done.Servers, func(id string) bool { return !isOff(id) })
		}
		if len(done.Servers) == 0 && done.Status != "" {
			l.out.say("The handover is withdrawn.")
			return l.out.result(done)
		} else if len(done.Servers) == 0 {
			return fmt.Errorf("nothing was reclaimed, because this cluster keeps none of those servers off. %s", takeoverAdvice)
		}
		if len(left) > 0 {
			printLine(cmd.ErrOrStderr(), "Note: these servers were not kept off: %s. %s", l.out.withNames(strings.Join(left, ", ")), takeoverAdvice)
		}
		l.out.say("Servers reclaimed: %d.", len(done.Servers))
		return l.out.result(done)
	})
	cmd.Long = `Let the servers of a project run in this cluster again, after a switch that did not complete or an activation by
mistake. Run it at the site that keeps them off; it fails if there are none. They start from their disks here,
without what they have written at the other site, which keeps that and stops them in turn.
The code of their handover ends first, so that the other site can no longer use it.
For a failback, use "kilonova standby create --overwrite" instead.`
	cmd.Example = "  kilonova standby reclaim shop"
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "confirm that the servers do not run at the other site")
	cmd.Flags().BoolVar(&req.Force, "force", false, "reclaim although it is unknown whether the other site uses the handover")
	cmd.Flags().StringArrayVar(&req.Servers, "server", nil, "reclaim only this server, by name or ID (repeatable)")
	return cmd
}

const takeoverAdvice = "If the other site has activated them, this one has not noticed that yet. It must read that site's target, " +
	"and notices about a minute after their first backup there. Run the command again once \"kilonova status\" reports the takeover"

// takenOver returns the servers of all projects that this cluster keeps off for another one.
func (l *clusterClient) takenOver(ctx context.Context) (all []clusterapi.ListedInstance, err error) {
	route := clusterapi.ListInstances.With("all_projects", true).With("elsewhere", "taken_over").With("limit", 1000)
	for offset := 0; ; {
		page, err := call(ctx, l, route.With("offset", offset))
		if err != nil {
			return nil, err
		}
		all = append(all, page.Instances...)
		if offset += len(page.Instances); offset >= page.Total || len(page.Instances) == 0 {
			return all, nil
		}
	}
}
