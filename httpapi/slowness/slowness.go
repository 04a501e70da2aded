package slowness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// presentPeriod is what "now" means: long enough for a few readings of the disks.
	presentPeriod = 5 * time.Minute

	maxNeighbors = 3

	mib, gib = 1 << 20, 1 << 30
)

// A Diagnosis says what slowed a server down in a period.
type Diagnosis struct {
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

// Ref names a server or a project.
type Ref struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// History is what a server used, in steps of equal length.
type History struct {
	Step   int64                 // seconds
	Times  []int64               // when each step began, in Unix seconds
	Series map[string][]*float64 // a value for each time; nil: unknown
}

// Load is what a neighbour used on average in the period.
type Load struct {
	CPU, IOPS *float64 // nil: unknown; CPU is a share of its vCPUs
	Memory    int64    // bytes
}

// A Period is the time that is examined.
type Period struct {
	Span     string // the range of the history that covers it, such as "day"
	From, To time.Time

	present bool // it is the last minutes
	now     time.Time
}

// spans are the ranges whose steps say something about one hour, the finest first.
var spans = []struct {
	name        string
	step, reach time.Duration
}{
	{"hour", 30 * time.Second, time.Hour}, {"day", 15 * time.Minute, 24 * time.Hour},
	{"week", time.Hour, 7 * 24 * time.Hour}, {"month", 3 * time.Hour, 30 * 24 * time.Hour},
}

// PeriodAt returns the last minutes, or the hour around a time, in whole steps of a range.
func PeriodAt(at string, now time.Time) (Period, error) {
	from, to := now.Add(-presentPeriod), now
	if at != "" {
		t, err := time.Parse(time.RFC3339, at)
		if err != nil || t.After(now.Add(time.Minute)) {
			return Period{}, cluster.Errorf(cluster.Invalid, "The time must be in the past, and have the form 2027-01-31T12:00:00Z.")
		}
		from, to = t.Add(-time.Hour/2), t.Add(time.Hour/2)
	}
	for _, s := range spans {
		if first := from.Truncate(s.step); now.Sub(first) < s.reach {
			last := to.Add(s.step - 1).Truncate(s.step)
			return Period{Span: s.name, From: first.UTC(), To: last.UTC(), present: at == "", now: now}, nil
		}
	}
	return Period{}, cluster.Errorf(cluster.Invalid, "The time must be within the last 30 days. Older usage has only daily averages.")
}

// An Inquiry is the evidence about one server in one period.
type Inquiry struct {
	view   *cluster.View
	in     *cluster.Instance
	admin  bool
	period Period
	steps  []step // those that have a sample
	step   time.Duration
}

// NewInquiry takes the server's history in the period's span. admin says who reads the result.
func NewInquiry(view *cluster.View, in *cluster.Instance, admin bool, p Period, h History) *Inquiry {
	return &Inquiry{
		view: view, in: in, admin: admin, period: p,
		steps: stepsOf(h, p.From, p.To), step: time.Duration(h.Step) * time.Second,
	}
}

// Diagnose applies the rules.
func (q *Inquiry) Diagnose() Diagnosis {
	until := slices.MinFunc([]time.Time{q.period.To, q.period.now.UTC().Truncate(time.Second)}, time.Time.Compare)
	out := Diagnosis{From: q.period.From, To: until, Measured: len(q.steps) > 0, Causes: []Cause{}, Notes: q.unchecked()}
	if out.Measured {
		out.Causes = append(append(out.Causes, q.measuredCauses()...), q.operations(until)...)
		slices.SortStableFunc(out.Causes, func(a, b Cause) int { return cmp.Compare(b.weight, a.weight) })
	}
	return out
}

// unchecked says which causes could have gone unnoticed.
func (q *Inquiry) unchecked() []string {
	if q.in.Node == "" {
		return []string{"It is not on a host, so its usage is not available."}
	}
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

// shortestBackup is how long a finished backup must have run within a period to count as a cause.
const shortestBackup = 15 * time.Second

// operations returns the moves and the backups of the period. They explain less than a measured cause.
func (q *Inquiry) operations(until time.Time) (causes []Cause) {
	add := func(code, what, cure string, began, ended cluster.Time) {
		shortest := time.Nanosecond
		if code == "backup" && ended != 0 {
			shortest = shortestBackup
		}
		from, to, verb := max(began, cluster.At(q.period.From)), cluster.At(until), "has been running"
		if ended != 0 {
			to, verb = min(to, ended), "ran"
		}
		if took := to.Sub(from); took >= shortest && !slices.ContainsFunc(causes, func(c Cause) bool { return c.Code == code }) {
			causes = append(causes, Cause{
				Code: code, Figure: took.Seconds(), Unit: "seconds", Cure: cure, weight: leastLoss * took.Seconds() / q.period.To.Sub(q.period.From).Seconds(),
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
func (q *Inquiry) foundNoHost(a *cluster.Action) bool {
	if a.Message == "" || a.Updated < cluster.At(q.period.From) {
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

// AddDetails names the fullest file system in the causes, if its mount point is known, and for
// administrators the busiest neighbours.
func (q *Inquiry) AddDetails(causes []Cause, mountPoint string, neighbors map[cluster.InstanceID]Load) {
	for i := range causes {
		c := &causes[i]
		if c.Code == "file_system_full" && q.period.present && mountPoint != "" {
			c.Message = fmt.Sprintf("Its file system %s is %s full.", mountPoint, percentText(c.Figure))
		}
		if q.admin && !movedSince(q.view, q.in.ID, q.period.From) {
			c.Neighbors = q.busiest(neighbors, c.Code)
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

func (q *Inquiry) busiest(loads map[cluster.InstanceID]Load, code string) (all []Neighbor) {
	amounts := map[string]float64{}
	for id, load := range loads {
		in, ok := q.view.Instance(id)
		if !ok || in.Node != q.in.Node || movedSince(q.view, id, q.period.From) {
			continue
		}
		if amount, text := neighborUse(code, in, load); amount > 0 {
			n := Neighbor{Ref: Ref{string(id), in.Spec.Name}, Used: text}
			if p, ok := q.view.Project(in.Project); ok {
				n.Project = Ref{string(p.ID), p.Name}
			}
			all, amounts[n.ID] = append(all, n), amount
		}
	}
	slices.SortFunc(all, func(a, b Neighbor) int {
		return cmp.Or(cmp.Compare(amounts[b.ID], amounts[a.ID]), cmp.Compare(a.ID, b.ID))
	})
	return all[:min(len(all), maxNeighbors)]
}
