package clusterapi

import (
	"errors"
	"maps"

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
	err := run.Try(op)
	if advice := cluster.AdviceOf(err); cluster.CauseOf(err) == cluster.CauseVolumeQuota && advice.Remedy == cluster.RemedyRaiseQuota {
		return refuseWholeNeed(view, op, cluster.ProjectID(advice.Target))
	} else if err != nil { // The real command gives the reason.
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

// refuseWholeNeed refuses a command that exceeds a project's quota of storage. Its own refusal would
// count only the first snapshot or volume that does not fit.
func refuseWholeNeed(view *cluster.View, op cluster.Op, project cluster.ProjectID) error {
	run, err := withoutStorageLimit(view, project, op)
	if err != nil {
		return err
	}
	limit, used := view.Limit(project, cluster.QuotaGigabytes), view.Usage(project).GiB
	need := run.Local().Usage(project).GiB - used
	return cluster.Errorf(cluster.OverQuota, "VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed "+
		"gigabytes quota. Requested %dG, quota is %dG and %dG has been consumed.", need, limit, used).
		Plainly("This needs %d GiB, but the project's quota has %d GiB left. An administrator can raise it.", need, max(limit-used, 0)).
		Because(cluster.CauseVolumeQuota).WithRemedy(cluster.RemedyRaiseQuota, string(project))
}

// withoutStorageLimit tries a command as if a project could have any number of gigabytes.
func withoutStorageLimit(view *cluster.View, project cluster.ProjectID, op cluster.Op) (*dryrun.Run, error) {
	quota := cluster.Quota{Project: project, Limits: map[cluster.QuotaName]int64{}}
	if old, ok := view.Quota(project); ok {
		quota.Revision = old.Revision
		maps.Copy(quota.Limits, old.Limits)
	}
	quota.Limits[cluster.QuotaGigabytes] = cluster.Unlimited
	run := dryrun.New(view, nil)
	if err := run.Try(&cluster.PutQuota{Quota: quota}); err != nil {
		return nil, err
	}
	return run, run.Try(op)
}
