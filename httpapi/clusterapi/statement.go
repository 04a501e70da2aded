package clusterapi

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const monthLayout = "2006-01"

// Statement is what projects used in one calendar month, in UTC.
type Statement struct {
	Month string `json:"month"`

	// From and To are what the statement covers. That is less than the month if the records began in it, or
	// if it has not ended.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`

	Final    bool               `json:"final"` // the month has ended, so the statement will not change
	Pools    []string           `json:"pools"` // that had disks
	Projects []ProjectStatement `json:"projects"`
}

// ProjectStatement is one project's part of a statement. Its hours are the sum of its lines.
type ProjectStatement struct {
	ID    string          `json:"id"`
	Name  string          `json:"name"`
	Hours UsageHours      `json:"hours"`
	Lines []StatementLine `json:"lines"`
}

// StatementLine is what a server used with its volumes, floating IPs and backups, or what a volume or a
// floating IP used without a server.
type StatementLine struct {
	Type  string     `json:"type"`
	ID    string     `json:"id"`
	Name  string     `json:"name"`
	Hours UsageHours `json:"hours"`
}

// UsageHours are amounts times hours, rounded to thousandths.
type UsageHours struct {
	VCPUs       float64            `json:"vcpus"`
	MemoryGiB   float64            `json:"memory_gib"`
	DiskGiB     float64            `json:"disk_gib"`
	Pools       map[string]float64 `json:"pools"` // DiskGiB by pool
	ReplicaGiB  float64            `json:"replica_gib"`
	BackupGiB   float64            `json:"backup_gib"`
	FloatingIPs float64            `json:"floating_ips"`
}

func thousandths(x float64) float64 { return math.Round(x*1000) / 1000 }

// add adds amounts times milliseconds. Each is rounded first, so that a project's lines add up to its total.
func (h *UsageHours) add(used cluster.Amounts) {
	sum := func(to float64, more int64, unit float64) float64 {
		return thousandths(to + thousandths(float64(more)/unit/float64(time.Hour.Milliseconds())))
	}
	h.VCPUs, h.MemoryGiB = sum(h.VCPUs, used.VCPUs, 1), sum(h.MemoryGiB, used.MemoryMiB, gib/mib)
	h.ReplicaGiB, h.BackupGiB = sum(h.ReplicaGiB, used.ReplicaGiB, 1), sum(h.BackupGiB, used.BackupGiB, 1)
	h.FloatingIPs = sum(h.FloatingIPs, used.FloatingIPs, 1)
	if h.Pools == nil {
		h.Pools = map[string]float64{}
	}
	for _, d := range used.Disks {
		h.DiskGiB, h.Pools[d.Pool] = sum(h.DiskGiB, d.GiB, 1), sum(h.Pools[d.Pool], d.GiB, 1)
	}
}

var ShowStatement = route("GET /statement?month&project", forReaders, classSlow, (*call).showStatement,
	spec{reply: "statement",
		summary: "Show what each project and each server used in a month", doc: "usage.md#monthly-statement"})

func (c *call) showStatement() (Statement, error) {
	now := max(cluster.At(time.Now()), c.view.Time())
	month, err := statementMonth(c.r.URL.Query().Get("month"), c.view.StatementsFrom(), now)
	if err != nil {
		return Statement{}, err
	}
	project, err := statementProject(c, month, now)
	if err != nil {
		return Statement{}, err
	}
	view, end := c.view, month.NextMonth()
	if end <= now {
		if view, err = rest.ViewPast(c.r, c.Backend, end); err != nil {
			return Statement{}, err
		}
	}
	out := statementOf(view.Statement(project, month, now))
	out.Month, out.Final = month.Std().Format(monthLayout), view.Time() >= end
	out.From, out.To = max(month, view.StatementsFrom()).Std().Truncate(time.Second), min(end, now).Std().Truncate(time.Second)
	return out, nil
}

// statementMonth reads a month for which there are records. The default is the present one.
func statementMonth(text string, first, now cluster.Time) (cluster.Time, error) {
	month, err := time.Parse(monthLayout, cmp.Or(strings.TrimSpace(text), now.Std().Format(monthLayout)))
	switch {
	case err != nil:
		return 0, cluster.Errorf(cluster.Invalid, "%.32q is not a month. Write it as year and month, such as %s.", text, now.Std().Format(monthLayout))
	case first == 0:
		return 0, cluster.Errorf(cluster.Conflict, "Usage is recorded for statements once all nodes are upgraded.")
	case month.After(now.Std()):
		return 0, cluster.Errorf(cluster.Invalid, "%s has not begun yet. Months are those of UTC.", month.Format("January 2006"))
	case month.Before(first.Month().Std()):
		return 0, cluster.Errorf(cluster.NotFound, "There is no statement for %s. The records begin on %s.",
			month.Format("January 2006"), first.Std().Format("2 January 2006"))
	}
	return cluster.At(month), nil
}

// statementProject returns the project that a request asks about, or "" for all. An administrator may also name a
// deleted project that has a part in the statement.
func statementProject(c *call, month, now cluster.Time) (cluster.ProjectID, error) {
	ref := c.r.URL.Query().Get("project")
	switch {
	case !c.admin && (c.project == "" || ref != "" && !c.isOwnProject(ref)):
		return "", cluster.Errorf(cluster.Forbidden, "Only administrators may see the statement of another project.")
	case !c.admin || ref == "":
		return c.visibleProject(), nil
	}
	return c.findPastProject(ref, func(yield func(Ref) bool) {
		for _, l := range c.view.Statement("", month, now) {
			if !yield(Ref{ID: string(l.Subject.Project), Name: l.Subject.ProjectName}) {
				return
			}
		}
	})
}

// statementOf groups lines by project, and sorts both by name.
func statementOf(lines []cluster.UsageLine) Statement {
	byProject, pools := map[cluster.ProjectID]*ProjectStatement{}, map[string]bool{}
	named := map[cluster.ProjectID]cluster.Time{}
	for _, l := range lines {
		p := byProject[l.Subject.Project]
		if p == nil {
			p = &ProjectStatement{ID: string(l.Subject.Project)}
			byProject[l.Subject.Project] = p
		}
		if at := named[l.Subject.Project]; l.Until > at || l.Until == at && l.Subject.ProjectName > p.Name { // its last name in the month
			p.Name, named[l.Subject.Project] = l.Subject.ProjectName, l.Until
		}
		line := StatementLine{Type: l.Subject.Type, ID: l.Subject.ID, Name: l.Subject.Name}
		line.Hours.add(l.Used)
		p.Hours.add(l.Used)
		p.Lines = append(p.Lines, line)
		for _, d := range l.Used.Disks {
			pools[d.Pool] = true
		}
	}
	out := Statement{Pools: append([]string{}, slices.Sorted(maps.Keys(pools))...), Projects: []ProjectStatement{}}
	order := []string{cluster.UsageOfServer, cluster.UsageOfVolume, cluster.UsageOfFloatingIP, cluster.UsageOfOthers}
	for _, p := range byProject {
		slices.SortFunc(p.Lines, func(a, b StatementLine) int {
			return cmp.Or(cmp.Compare(slices.Index(order, a.Type), slices.Index(order, b.Type)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
		})
		out.Projects = append(out.Projects, *p)
	}
	slices.SortFunc(out.Projects, func(a, b ProjectStatement) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}
