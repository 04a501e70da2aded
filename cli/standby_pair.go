package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// sitePairing is "standby create --from". It plans from what both clusters have, so a repetition continues where an
// earlier call has stopped.
type sitePairing struct {
	*standbyCreation
	from              string
	dryRun, noReverse bool
	confirm           confirmation
	forward, reverse  backupRoute
	own               []string // the names of the flags that need --from

	there   *clusterClient
	project clusterapi.Ref // at the first site
	standby standby        // has no ID until it exists
	feed    *standbySchedule
	steps   []pairingStep
	missed  error // the first backups that have failed
}

// pairingStep is one line of the plan. Its action is "add", "change", "keep", "skip" or "blocked".
type pairingStep struct {
	clusterapi.ProtectStep
	do func(context.Context) error // nil if nothing is to be done
}

func (p *sitePairing) step(name, action string, do func(context.Context) error, format string, args ...any) {
	p.steps = append(p.steps, pairingStep{clusterapi.ProtectStep{Name: name, Action: action, Text: fmt.Sprintf(format, args...)}, do})
}

func (p *sitePairing) addFlags(cmd *cobra.Command) {
	f, others := cmd.Flags(), map[string]bool{}
	f.StringVar(&p.from, "from", "", "cloud of clouds.yaml with an administrator of the cluster that runs the project")
	p.confirm.add(cmd)
	f.VisitAll(func(flag *pflag.Flag) { others[flag.Name] = true })
	f.BoolVar(&p.dryRun, "dry-run", false, "only show the plan")
	f.BoolVar(&p.noReverse, "no-reverse", false, "set up nothing for the way back; the first site then cannot notice a takeover")
	p.forward.addFlags(cmd, "", "for the first site's backups: ")
	p.reverse.addFlags(cmd, "reverse-", "for this site's backups: ")
	cmd.MarkFlagsMutuallyExclusive("no-reverse", "reverse-dir", "reverse-s3")
	f.VisitAll(func(flag *pflag.Flag) {
		if !others[flag.Name] {
			p.own = append(p.own, flag.Name)
		}
	})
}

func (p *sitePairing) checkFlags(cmd *cobra.Command) error {
	switch i := slices.IndexFunc(p.own, cmd.Flags().Changed); {
	case p.from == "" && i >= 0:
		return usagef("--%s needs --from", p.own[i])
	case p.forward.flags.secretKeyFile == "-" && p.reverse.flags.secretKeyFile == "-":
		return usagef("only one key can come from standard input")
	}
	return nil
}

func (p *sitePairing) run() (err error) {
	ctx, out := p.cmd.Context(), p.here.out
	if p.there, err = connectCloud(p.cmd, p.from); err != nil {
		return err
	}
	defer p.there.Close()
	if err := p.plan(ctx); err != nil {
		return err
	}
	has := func(actions ...string) bool {
		return slices.ContainsFunc(p.steps, func(s pairingStep) bool { return slices.Contains(actions, s.Action) })
	}
	switch err := p.printPlan(); {
	case err != nil:
		return err
	case has("blocked"):
		return errors.Join(out.result(attributes{"steps": p.steps}), errors.New("nothing was changed, because a step of the plan is blocked: see above"))
	case p.dryRun:
		out.say("This was a dry run. Nothing was changed.")
		return out.result(attributes{"steps": p.steps})
	case !has("add", "change"):
		out.say("Nothing was changed.")
	default:
		if err := p.confirm.ask(out, "Make these changes?"); err != nil {
			return err
		}
	}
	for _, s := range p.steps {
		if s.do == nil {
			continue
		}
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("the step %s failed, and the command continues from there if you repeat it: %w", s.Name, err)
		}
	}
	s, err := p.awaitCopies(p.standby)
	if s.ID == "" {
		return errors.Join(p.missed, err)
	}
	if !out.json {
		printLine(p.here.text, "")
	}
	for _, obstacle := range s.Obstacles {
		printLine(p.cmd.ErrOrStderr(), "Warning: an activation would fail: %s", problemText(obstacle))
	}
	return errors.Join(p.missed, err, standbyResource.print(p.here, s))
}

func (p *sitePairing) printPlan() error {
	return table(p.here.text, "STEP\tACTION\tPLAN", func(w io.Writer) {
		for _, s := range p.steps {
			printRow(w, s.Name, s.Action, s.Text)
		}
	})
}

func (p *sitePairing) plan(ctx context.Context) error {
	ours, ourErr := call(ctx, p.here, clusterapi.ShowOverview)
	theirs, theirErr := call(ctx, p.there, clusterapi.ShowOverview)
	if err := errors.Join(ourErr, doing("cloud "+p.from, theirErr)); err != nil {
		return err
	} else if ours.ClusterID == theirs.ClusterID {
		return usagef("the cloud %s is this cluster: run the command at the second site, or name that with --os-cloud", p.from)
	}
	if err := p.findProject(ctx); err != nil {
		return err
	}
	maxAge := time.Duration(p.over(p.standby).MaxAgeSeconds) * time.Second
	if maxAge < 2*time.Minute {
		return usagef("--max-age must be at least 2m, because a schedule runs at most once a minute")
	}
	first, second := &site{clusterClient: p.there, label: "cloud " + p.from}, &site{clusterClient: p.here, label: "this cluster"}
	if err := errors.Join(first.listTargets(ctx), second.listTargets(ctx)); err != nil {
		return err
	}
	p.forward.writing, p.forward.reading, p.reverse.writing, p.reverse.reading = first, second, second, first
	if err := p.planRoute(&p.forward, "to-second-site", cmp.Or(p.req.Target, p.from), cmp.Or(p.req.Target, p.standby.TargetID)); err != nil {
		return err
	}
	if p.noReverse {
		p.step("reverse-target", "skip", nil, "The first site cannot notice a takeover, and has no way to get the project back.")
	} else if err := p.planRoute(&p.reverse, "to-"+p.from, "second-site", ""); err != nil {
		return err
	}
	var err error
	if p.feed, err = p.planSchedule(ctx, &p.forward, maxAge, ""); err != nil {
		return err
	}
	if err := p.planStandby(ctx, maxAge); err != nil || p.noReverse {
		return err
	}
	_, err = p.planSchedule(ctx, &p.reverse, maxAge, " It saves nothing until servers run here.")
	return err
}

// findProject finds the project at the first site. One that both clusters have goes by its name here, as in a failback.
func (p *sitePairing) findProject(ctx context.Context) error {
	own, err := p.ownProject(ctx, p.req.Project)
	if err != nil {
		return err
	}
	found, err := projectResource.find(ctx, p.there.cloud, cmp.Or(own, p.req.Project))
	if err != nil && own != "" {
		found, err = projectResource.find(ctx, p.there.cloud, p.req.Project)
	}
	p.project, p.req.Project = clusterapi.Ref{ID: found.ID, Name: found.Name}, found.ID
	p.standby = p.existing(func(s standby) bool { return s.ProjectID == found.ID })
	return doing("cloud "+p.from, err)
}

// ownProject returns the ID of this cluster's project with a name, or "".
func (p *sitePairing) ownProject(ctx context.Context, name string) (string, error) {
	similar, err := call(ctx, p.here, clusterapi.Search.With("q", name))
	if i := slices.IndexFunc(similar.Results, func(f clusterapi.Found) bool { return f.Type == "project" && f.Name == name }); i >= 0 {
		return similar.Results[i].ID, err
	}
	return "", err
}

func (p *sitePairing) planSchedule(ctx context.Context, r *backupRoute, maxAge time.Duration, remark string) (*standbySchedule, error) {
	s := &standbySchedule{at: r.writing.clusterClient, project: p.project.ID, target: &r.writer, maxAge: maxAge, every: backupIntervalFor(maxAge)}
	if err := s.find(ctx); err != nil {
		return nil, err
	}
	name, every := r.prefix+"schedule", periodOf(new(int64(s.every/time.Second)))
	switch {
	case s.fits:
		p.step(name, "keep", nil, "Schedule %s of %s saves the project often enough (%s).", s.found.Name, r.writing.label, s.found.Schedule)
	case s.found.ID != "":
		p.step(name, "change", s.ensure, "Schedule %s of %s is enabled, and saves the project every %s.", s.found.Name, r.writing.label, every)
	default:
		freeze := ""
		if s.skipFreeze = s.every < time.Hour; s.skipFreeze {
			freeze = " without freezing its guests"
		}
		p.step(name, "add", s.ensure, "A schedule of %s saves the project every %s%s, and keeps the last 12, 24 hourly and 7 daily backups.%s",
			r.writing.label, every, freeze, remark)
	}
	return s, nil
}

func (p *sitePairing) planStandby(ctx context.Context, maxAge time.Duration) error {
	name, exists := cmp.Or(p.req.As, p.project.Name), false
	if own, ok := p.here.nameLookup(ctx)([]string{p.project.ID})[p.project.ID]; ok {
		name, exists = own.Name, true
	}
	namesake, err := p.ownProject(ctx, name)
	if err != nil {
		return err
	}
	taken := !exists && namesake != ""
	text := fmt.Sprintf("This cluster keeps project %s ready to start, and raises an alert if it is more than %s old.", name, periodOf(new(int64(maxAge/time.Second))))
	if p.req.Overwrite {
		text += " It overwrites its own servers and volumes that the other site has taken over, after a backup of each."
	}
	p.req.Target = p.forward.reader.ID
	switch old := p.standby; {
	case taken:
		p.step("standby", "blocked", nil, "This cluster has another project named %s. Give this one another name with --as.", name)
	case old.Status == "activating", old.Status == "active" && !p.req.Overwrite:
		p.step("standby", "blocked", nil, "The standby was activated, so the project runs here. For a failback, run the command at the other site, with --overwrite.")
	case old.ID != "" && old.TargetID != p.forward.reader.ID && len(old.Members) > 0:
		p.step("standby", "blocked", nil, "The standby follows target %s. Delete it first if it is to follow another.", old.TargetName)
	case old.ID == "":
		p.step("standby", "add", p.putStandby, "%s", text)
	case p.forward.reader.ID != "" && p.keeps(old):
		p.step("standby", "keep", p.putStandby, "%s", text)
	default:
		p.step("standby", "change", p.putStandby, "%s", text)
	}
	return nil
}

func (p *sitePairing) putStandby(ctx context.Context) (err error) {
	if p.req.Target = p.forward.reader.ID; p.standby.TargetID != p.req.Target || p.standby.Status == "active" || !p.feed.fits {
		if err := p.awaitFirstBackups(ctx); err != nil {
			return err
		}
	}
	p.standby, err = p.put(p.standby)
	return err
}

// listingWait is how long a pairing waits for this cluster to list the first backups. It scans a target every minute.
const listingWait = 3 * time.Minute

// awaitFirstBackups runs the first site's schedule, and waits until this cluster lists a backup of all that it has saved.
func (p *sitePairing) awaitFirstBackups(ctx context.Context) error {
	if err := p.feed.runNow(ctx); err != nil {
		return err
	}
	var saved map[string]bool
	var run backupSchedule
	wait, what := &backupWait{limit: p.wait.limit}, "project "+p.project.Name // No standby can be created without a backup.
	err := wait.until(p.cmd, what, func(ctx context.Context) (_ workState, err error) {
		if run, err = scheduleResource.find(ctx, p.there, p.feed.found.ID); err != nil {
			return workState{}, err
		}
		all, err := backupResource.list(ctx, p.there, url.Values{"target": {p.forward.writer.ID}, "project_id": {p.project.ID}})
		saved, p.missed = savedSources(all, p.project.ID), nil
		left := 0
		for _, b := range all {
			if b.Status == "creating" && !saved[b.Source.ID] {
				left++
			} else if b.Status == "error" && !saved[b.Source.ID] {
				p.missed = errors.Join(p.missed, fmt.Errorf("the first backup of %s failed: %s", cmp.Or(b.Source.Name, b.Source.ID), b.Fault))
			}
		}
		return workState{text: fmt.Sprint("first backups in progress: ", left), percent: -1, done: !run.Running && left == 0}, err
	})
	if err != nil {
		return err
	}
	if p.missed == nil && run.LastFault != "" && !run.AllProjects {
		p.missed = fmt.Errorf("the first backups failed: %s", run.LastFault)
	}
	if len(saved) == 0 {
		return cmp.Or(p.missed, errors.New("the project has no server or volume yet, and a standby needs a backup of one"))
	}
	began := time.Now()
	return wait.until(p.cmd, what, func(ctx context.Context) (workState, error) {
		all, err := backupResource.list(ctx, p.here, url.Values{"target": {p.forward.reader.ID}})
		listed := savedSources(all, p.project.ID)
		maps.DeleteFunc(saved, func(id string, _ bool) bool { return listed[id] })
		return workState{text: "waiting for this cluster to list the backups", percent: -1, done: len(saved) == 0 || time.Since(began) > listingWait}, err
	})
}

// savedSources returns the IDs of a project's servers and volumes that have a complete backup.
func savedSources(all []clusterapi.Backup, project string) map[string]bool {
	saved := map[string]bool{}
	for _, b := range all {
		if b.ProjectID == project && (b.Status == "available" || b.Status == "restoring") {
			saved[b.Source.ID] = true
		}
	}
	return saved
}
