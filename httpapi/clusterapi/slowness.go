package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// presentPeriod is what "now" means: long enough for a few readings of the disks.
	presentPeriod = 5 * time.Minute

	maxNeighbors = 3
)

// Slowness says what slowed a server down in a period.
type Slowness struct {
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	Measured bool      `json:"measured"` // the period has samples
	Causes   []Cause   `json:"causes"`   // the worst first; empty for a healthy server
	Notes    []string  `json:"notes"`    // what could not be checked
}

// A Cause is one reason why a server is slow.
type Cause struct {
	Code    string  `json:"code"`
	Figure  float64 `json:"figure"`
	Unit    string  `json:"unit"` // share, microseconds or seconds
	Message string  `json:"message"`
	Cure    string  `json:"cure"`
	Command string  `json:"command,omitempty"` // that carries out the cure, if the caller's role can

	Neighbors []Neighbor `json:"neighbors,omitempty"` // the busiest first; for administrators

	weight float64 // roughly the share of the period that was lost
}

// A Neighbor is another server of the same host that used what a slow one lacked.
type Neighbor struct {
	Ref
	Project Ref    `json:"project"`
	Used    string `json:"used"` // such as "1.9 CPUs"
}

// slownessSpans are the ranges whose steps say something about one hour, the finest first.
var slownessSpans = []struct {
	name        string
	step, reach time.Duration
}{
	{"hour", 30 * time.Second, time.Hour}, {"day", 15 * time.Minute, 24 * time.Hour},
	{"week", time.Hour, 7 * 24 * time.Hour}, {"month", 3 * time.Hour, 30 * 24 * time.Hour},
}

// slownessPeriod returns the last minutes, or the hour around a time, in whole steps of a range.
func slownessPeriod(at string, now time.Time) (span string, from, to time.Time, err error) {
	from, to = now.Add(-presentPeriod), now
	if at != "" {
		t, err := time.Parse(time.RFC3339, at)
		if err != nil || t.After(now.Add(time.Minute)) {
			return "", from, to, cluster.Errorf(cluster.Invalid, "The time must be in the past, and have the form 2027-01-31T12:00:00Z.")
		}
		from, to = t.Add(-time.Hour/2), t.Add(time.Hour/2)
	}
	for _, s := range slownessSpans {
		if first := from.Truncate(s.step); now.Sub(first) < s.reach {
			return s.name, first.UTC(), to.Add(s.step - 1).Truncate(s.step).UTC(), nil
		}
	}
	return "", from, to, cluster.Errorf(cluster.Invalid, "The time must be within the last 30 days. Older usage has only daily averages.")
}

// An inquiry is the evidence about one server in one period.
type inquiry struct {
	*call
	in       *cluster.Instance
	span     string
	from, to time.Time
	present  bool   // the period is the last minutes
	steps    []step // those that have a sample
	step     time.Duration
}

var ExplainSlowness = route("GET /instances/{instance}/slowness?at", forReaders, classSlow, (*call).explainSlowness,
	spec{summary: "Explain why a server is slow", doc: "usage.md#causes-of-a-slow-server"})

func (c *call) explainSlowness() (Slowness, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return Slowness{}, err
	}
	now, at := time.Now(), c.r.URL.Query().Get("at")
	q := &inquiry{call: &call{server: c.server, r: c.r, view: c.view, admin: c.admin}, in: in, present: at == ""}
	if q.span, q.from, q.to, err = slownessPeriod(at, now); err != nil {
		return Slowness{}, err
	}
	out := Slowness{From: q.from, To: slices.MinFunc([]time.Time{q.to, now.UTC().Truncate(time.Second)}, time.Time.Compare), Causes: []Cause{}}
	if in.Node == "" {
		out.Notes = []string{"It is not on a host, so its usage is not available."}
		return out, nil
	}
	usage, err := c.Usage.History(c.r.Context(), in.Node, in.ID, q.span)
	if err != nil {
		return Slowness{}, err
	}
	q.steps, q.step = stepsOf(usage, q.from, q.to), time.Duration(usage.Step)*time.Second
	out.Measured, out.Notes = len(q.steps) > 0, q.unchecked()
	if out.Measured {
		out.Causes = append(append(out.Causes, q.measuredCauses()...), q.operations(out.To)...)
		slices.SortStableFunc(out.Causes, func(a, b Cause) int { return cmp.Compare(b.weight, a.weight) })
		c.addDetails(c.r.Context(), q, out.Causes)
	}
	return out, nil
}

// unchecked says which causes could have gone unnoticed.
func (q *inquiry) unchecked() []string {
	if len(q.steps) == 0 {
		return []string{"It has no samples in this period: it did not run, or has only just started."}
	}
	notes := []string{}
	for _, n := range [][2]string{
		{"cpu_wait", "Waiting for a CPU was not measured."},
		{"disk_read_iops", "Its disks were not measured."},
		{"memory_pressure", "Its host's memory pressure was not measured."},
		{"file_system_used", "Its file systems were not checked, because no guest agent reported them."},
	} {
		if !slices.ContainsFunc(q.steps, func(s step) bool { return s.has(n[0]) }) {
			notes = append(notes, n[1])
		}
	}
	return notes
}

// moveActions are the actions that give a server another host, with what is said of each.
var moveActions = map[string]string{
	"live-migration": "A live migration", "migrate": "A migration", "resize": "A resize", "evacuate": "An evacuation", "unshelve": "An unshelve",
}

// operations returns the moves and the backups of the period. They explain less than a measured cause.
func (q *inquiry) operations(until time.Time) (causes []Cause) {
	add := func(code, what, cure string, began, ended cluster.Time) {
		from, to, verb := max(began, cluster.At(q.from)), cluster.At(until), "has been running"
		if ended != 0 {
			to, verb = min(to, ended), "ran"
		}
		if took := to.Sub(from); took > 0 && !slices.ContainsFunc(causes, func(c Cause) bool { return c.Code == code }) {
			causes = append(causes, Cause{
				Code: code, Figure: took.Seconds(), Unit: "seconds", Cure: cure, weight: leastLoss * took.Seconds() / q.to.Sub(q.from).Seconds(),
				Message: fmt.Sprintf("%s %s for %s of this period.", what, verb, roughDuration(took)),
			})
		}
	}
	for _, a := range slices.Backward(slices.Collect(q.view.Actions(q.in.ID))) {
		if what := moveActions[a.Kind]; what != "" && len(a.Events) > 0 && !q.foundNoHost(a) {
			add("move", what, "That ends with the move. Move servers when they are not busy.", a.Started, a.Events[len(a.Events)-1].Finished)
		}
	}
	sources := []string{string(q.in.ID)}
	for v := range q.view.VolumesOf(q.in.ID) {
		sources = append(sources, string(v.ID))
	}
	for _, source := range sources {
		for b := range q.view.Backups(cluster.BackupQuery{Source: source}) {
			if b.IsCopy() { // It is read from another target, and not from the guest.
				continue
			}
			if b.Times.Finished != 0 || b.Status == cluster.BackupCreating && b.Run.Manifest != "" {
				add("backup", "A backup", "Schedule its backups for a time when it is not busy.", max(b.Times.Created, b.Times.Data), b.Times.Finished)
			}
		}
	}
	return causes
}

// foundNoHost reports whether a move of the period failed before it had a destination.
func (q *inquiry) foundNoHost(a *cluster.Action) bool {
	if a.Message == "" || a.Updated < cluster.At(q.from) {
		return false
	}
	for m := range q.view.MigrationsNewestFirst() {
		if m.Created < a.Started {
			break
		}
		if m.Created == a.Started && m.Instance == a.Instance {
			return m.To == ""
		}
	}
	return false
}

// movedSince reports whether a server may have had another host at a time.
func movedSince(view *cluster.View, id cluster.InstanceID, t time.Time) bool {
	for a := range view.Actions(id) {
		if moveActions[a.Kind] != "" && a.Message == "" && a.Updated.Std().After(t) {
			return true
		}
	}
	return false
}

// addDetails names the full file system, and for administrators the busiest neighbours.
func (s *server) addDetails(ctx context.Context, q *inquiry, causes []Cause) {
	if len(causes) == 0 {
		return
	}
	details, _ := s.Usage.Details(ctx, q.in, q.span, q.from, q.to) // the causes hold without them
	for i := range causes {
		c := &causes[i]
		if c.Code == "file_system_full" && q.present && details.MountPoint != "" {
			c.Message = fmt.Sprintf("Its file system %s is %s full.", details.MountPoint, percentText(c.Figure))
		}
		if q.admin && !movedSince(q.view, q.in.ID, q.from) {
			c.Neighbors = q.busiest(details.Neighbors, c.Code)
		}
	}
}

// neighborUse returns how much a neighbour used of what a cause lacks, or 0 if that is too little to matter.
func neighborUse(code string, in *cluster.Instance, load Load) (amount float64, text string) {
	switch {
	case code == "cpu_wait" && load.CPU != nil:
		if cpus := *load.CPU * float64(in.Spec.Flavor.VCPUs); cpus >= 0.1 {
			return cpus, fmt.Sprintf("%.1f CPUs", cpus)
		}
	case code == "slow_disk" && load.IOPS != nil && *load.IOPS >= 10:
		return *load.IOPS, fmt.Sprintf("%.0f IOPS", *load.IOPS)
	case code == "memory_pressure":
		return float64(load.Memory), fmt.Sprintf("%.1f GiB", float64(load.Memory)/gib)
	}
	return 0, ""
}

func (q *inquiry) busiest(loads map[cluster.InstanceID]Load, code string) (all []Neighbor) {
	amounts := map[string]float64{}
	for id, load := range loads {
		in, ok := q.view.Instance(id)
		if !ok || in.Node != q.in.Node || movedSince(q.view, id, q.from) {
			continue
		}
		if amount, text := neighborUse(code, in, load); amount > 0 {
			all, amounts[string(id)] = append(all, Neighbor{Ref{string(id), in.Spec.Name}, q.projectRef(in.Project), text}), amount
		}
	}
	slices.SortFunc(all, func(a, b Neighbor) int {
		return cmp.Or(cmp.Compare(amounts[b.ID], amounts[a.ID]), cmp.Compare(a.ID, b.ID))
	})
	return all[:min(len(all), maxNeighbors)]
}
