package clusterapi

import (
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// createIfItFits proposes a command that creates the server id without a host, unless a dry run finds no
// host for it. Another request can still take the capacity first, and the server then ends in error.
func (c *call) createIfItFits(op cluster.Op, id cluster.InstanceID) (string, error) {
	if !rest.Repeats(c.r, c.view) { // The first attempt may have taken the last capacity.
		if err := c.checkFit(c.view, op, id); err != nil {
			return "", err
		}
	}
	return c.change(op)
}

// checkFit is that dry run.
func (c *call) checkFit(view *cluster.View, op cluster.Op, id cluster.InstanceID) error {
	run := dryrun.New(view, c.DryRun)
	if run.Try(op) != nil { // The real command gives the reason.
		return nil
	}
	in, _ := run.Local().Instance(id)
	noHost, refused := errors.AsType[*dryrun.NoHostError](run.CheckHost(in))
	if !refused {
		return nil
	}
	text := "The server was not created, because no host can take it: "
	if _, clone := op.(*cluster.CloneServer); clone && in.Spec.Scheduling.Host != "" {
		text = "The server was not created, because a clone is built on the host of its snapshot, which cannot take it: "
	}
	text = rest.MessageFor(view, c.admin, text+noHost.Reasons()+".")
	text += recyclebin.Note(view, recyclebin.Refusal{Code: cluster.NoRoom, Placed: noHost.Why, Message: text, Project: in.Project},
		func(holder *cluster.Instance) bool { return c.admin || holder.Project == in.Project })
	return cluster.Errorf(cluster.Conflict, "%s", text)
}
