package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// ProtectRequest is the body of a request to protect the cluster, below the key "protect".
type ProtectRequest struct {
	// Dir or S3 is where backups go. Without both, they go to the default target.
	Dir string    `json:"dir,omitempty"`
	S3  *BackupS3 `json:"s3,omitempty"`

	Mail *NewWebhook `json:"mail,omitempty"` // a mail destination; it needs no name

	// These are for new schedules. The defaults are 02:00 and UTC.
	Schedule string `json:"schedule,omitempty"`
	TimeZone string `json:"time_zone,omitempty"`

	Survive string `json:"survive,omitempty"` // as in Settings

	// OffSite sets up only a second target at Dir or S3, and a schedule that copies the backups there.
	OffSite bool `json:"off_site,omitempty"`

	Skip   []string `json:"skip,omitempty"` // steps to leave out: state, tests and recycle-bin
	DryRun bool     `json:"dry_run,omitempty"`
}

// ProtectPlan is what a request to protect the cluster has done, or in a dry run would do.
type ProtectPlan struct {
	Steps []ProtectStep `json:"steps"`

	RecoveryKey string `json:"recovery_key,omitempty"` // only of a target that this request has added
	MailID      string `json:"mail_id,omitempty"`      // the same, of a mail destination
	Warning     string `json:"warning,omitempty"`
}

// ProtectStep is one part of a ProtectPlan.
type ProtectStep struct {
	Name string `json:"name"` // target, backups, tests, state, zones, recycle-bin, mail or off-site

	// Action is "add", "keep" or "skip". Only a dry run has "blocked", for which the request itself fails.
	Action string `json:"action"`
	Text   string `json:"text"`
}

var ProtectCluster = bodyRoute("POST /protect", forUnrestrictedAdmins, classSlow, (*call).protectCluster,
	spec{body: "protect", reply: "plan", bodyLimit: rest.MaxBodyWithCA,
		summary: "Set up the backups, the recycle bin and the mail that are missing", doc: "../operations/protect.md"})

// protectCluster plans what is missing, and commits it as one command.
func (c *call) protectCluster(req ProtectRequest) (ProtectPlan, error) {
	for _, name := range req.Skip {
		if !slices.Contains(optionalSteps, name) {
			return ProtectPlan{}, cluster.Errorf(cluster.Invalid, "The step %.64q cannot be skipped. These can: %s.", name, strings.Join(optionalSteps, ", "))
		}
	}
	p, err := c.planProtection(&req)
	if err == nil && p.blocked == nil {
		err = p.rehearse()
	}
	switch {
	case err != nil:
		return ProtectPlan{}, err
	case req.DryRun:
		rest.SkipAudit(c.r)
		if _, err := p.prepareRepository(); err != nil {
			return ProtectPlan{}, err
		}
	case p.blocked != nil:
		return ProtectPlan{}, p.blocked
	default:
		if err := p.commit(); err != nil {
			return ProtectPlan{}, err
		}
	}
	return p.ProtectPlan, nil
}

// rehearse returns the refusal that the plan's command would get, before any repository is created.
func (p *missingProtection) rehearse() error {
	op := p.op
	if op.Target != nil {
		t := op.Target.Target
		t.Repository, t.RecoveryKey = t.ID, cmp.Or(t.RecoveryKey, t.ID) // prepareRepository makes the real ones.
		op.Target = &cluster.CreateBackupTarget{Target: t}
	}
	return dryrun.New(p.view, nil).Try(&op)
}

// commit carries out a plan. If it is refused, a new repository is removed again.
func (p *missingProtection) commit() error {
	var added []string
	for _, step := range p.Steps {
		if step.Action == stepAdd {
			added = append(added, step.Name)
		}
	}
	if len(added) == 0 {
		rest.SkipAudit(p.r)
		return nil
	}
	rest.AuditDetail(p.r, "It added: "+strings.Join(added, ", ")+".")
	undo, err := p.prepareRepository()
	if err != nil {
		return err
	}
	if _, err := rest.Change(p.r, p.Backend, &p.op); err != nil {
		if code := cluster.CodeOf(err); undo != nil && slices.Contains(definiteRefusals, code) {
			ctx, cancel := context.WithTimeout(p.r.Context(), targetTimeout)
			defer cancel()
			undo(ctx)
		}
		return err
	}
	if p.req.OffSite { // Its target has the key of the first one, which the caller may not be allowed to read.
		if _, err := p.commitStep(&cluster.BeginScheduledRun{ID: p.op.Schedules[0].Schedule.ID}); err != nil {
			p.Warning = "The first copies could not begin now, and follow with the schedule's next run."
		}
		return nil
	}
	if p.op.Target != nil {
		p.RecoveryKey = p.op.Target.Target.RecoveryKey
	}
	if p.op.Mail != nil {
		p.MailID = p.op.Mail.Webhook.ID
	}
	if nodes, kept := p.Placer.Reserve(); nodes > 0 && !kept {
		p.Warning = "The hosts lack the capacity for the reserve, so no new server is placed until you add or free some."
	}
	return nil
}

// definiteRefusals are the codes after which a command is known to have changed nothing.
var definiteRefusals = []cluster.Code{cluster.Conflict, cluster.Invalid, cluster.Stale, cluster.NotFound, cluster.Forbidden, cluster.OverQuota}

// prepareRepository creates the repository of the plan's new target, if it has one. A dry run only checks the location.
func (p *missingProtection) prepareRepository() (undo func(context.Context), err error) {
	if p.op.Target == nil {
		return nil, nil
	}
	t := &p.op.Target.Target
	err = p.reachTarget(t, false, func(ctx context.Context) (err error) {
		if p.req.DryRun {
			err = p.Repositories.Check(ctx, *t)
		} else {
			undo, err = p.Repositories.Prepare(ctx, p.view, t, false)
		}
		if cluster.CodeOf(err) == cluster.Conflict {
			return cluster.Errorf(cluster.Conflict, "This location already holds a backup repository. Use an empty one, "+
				"or first take it over").WithHint(" with `kilonova backup target add --adopt`.")
		}
		return err
	})
	return undo, err
}
