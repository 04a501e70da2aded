package compute

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// usagePaged is the microversion from which usage comes in pages.
const usagePaged version = 40

// usageSpan is how far back usage is summed up when the client does not say: four weeks, as in Nova.
const usageSpan = 28 * 24 * time.Hour

// period is what usage is summed up over.
type period struct {
	start, stop, now cluster.Time
	detailed         bool
}

// period reads start, end and detailed from a query for the usage of a project, or of all.
func (c *call) period(project cluster.ProjectID) (period, error) {
	q := c.R.URL.Query()
	p := period{now: cluster.At(c.Now()), detailed: q.Get("detailed") == "1"}
	p.start, p.stop = p.now.Add(-usageSpan), p.now
	for _, t := range []struct {
		name string
		to   *cluster.Time
	}{{"start", &p.start}, {"end", &p.stop}} {
		if s := q.Get(t.name); s != "" {
			v, err := parseTime(s)
			if err != nil {
				return p, bad("Datetime is in invalid format")
			}
			*t.to = v
		}
	}
	p.stop = min(p.stop, p.now)
	if p.start > p.stop {
		return p, bad("Invalid start time. The start time cannot occur after the end time.")
	}
	if p.stop < p.now { // The period has ended, so its usage must not change any more.
		view, err := rest.ViewPast(c.R, c.Backend, p.stop)
		if err != nil {
			return p, err
		}
		c.View = view
	}
	start, stop := p.nearestExact(c.View, project)
	if stop.Sub(p.stop) == time.Second { // Horizon ends a day at 23:59:59.
		p.stop = min(stop, p.now)
	}
	if min(stop, p.now) != p.stop || start != p.start && q.Get("start") != "" {
		const layout = "2006-01-02T15:04:05.999999"
		return p, bad("The usage of this range is no longer known exactly. The nearest range that is known has start=%s and end=%s.",
			start.Std().UTC().Format(layout), stop.Std().UTC().Format(layout))
	}
	p.start = start
	return p, nil
}

// nearestExact returns the period without the days that were dropped, and with the whole of each day of which only sums are left.
func (p *period) nearestExact(view *cluster.View, project cluster.ProjectID) (start, stop cluster.Time) {
	start, stop = max(p.start, view.UsageKeptSince()), p.stop
	if stop < start {
		stop = start.Add(cluster.Day)
	}
	for x := range view.ArchivedUsage(project, start, stop) {
		start, stop = min(start, x.Day), max(stop, x.Day.Add(cluster.Day))
	}
	return start, stop
}

// end is when a server's period ended, or now.
func (p *period) end(x *cluster.ServerPeriod) cluster.Time { return cmp.Or(x.To, p.now) }

// overlaps tells whether a server's period has some time of this one.
func (p *period) overlaps(x *cluster.ServerPeriod) bool {
	return x.From != 0 && x.From < p.stop && p.end(x) > p.start
}

// hours is how much of a server's period is in this one.
func (p *period) hours(x *cluster.ServerPeriod) float64 {
	return max(0, min(p.end(x), p.stop).Sub(max(x.From, p.start)).Hours())
}

// spent is what servers used that ran in the period, and of which the cluster knows no more than the sums of their days.
// Only the first page has it: clients add up pages.
func (c *call) spent(project cluster.ProjectID, p *period) map[cluster.ProjectID]used {
	sums := map[cluster.ProjectID]used{}
	if c.Version >= usagePaged && c.R.URL.Query().Get("marker") != "" {
		return sums
	}
	for x := range c.View.ArchivedUsage(project, p.start, p.stop) {
		hour := float64(time.Hour.Milliseconds())
		sums[x.Project] = sums[x.Project].plus(used{float64(x.Ran) / hour, float64(x.VCPUs) / hour,
			float64(x.Memory) / time.Hour.Seconds(), float64(x.DiskGiB) / hour})
	}
	return sums
}

// used are hours, and hours times what servers had meanwhile.
type used struct{ hours, cpu, memory, disk float64 }

func (u used) plus(v used) used {
	return used{u.hours + v.hours, u.cpu + v.cpu, u.memory + v.memory, u.disk + v.disk}
}

// usageCandidates returns the present and the deleted servers of a project, or of all, each by ID.
// It may omit those before first, and may include those of other projects.
func (c *call) usageCandidates(project cluster.ProjectID, first cluster.InstanceID) []iter.Seq[*cluster.Instance] {
	if project == "" || c.View.Usage(project).Instances > maxCandidates {
		return []iter.Seq[*cluster.Instance]{c.View.InstancesFrom(first), c.View.DeletedFrom(first)}
	}
	own := slices.AppendSeq(slices.Collect(c.View.InstancesOf(project, nil)), c.View.DeletedOf(project))
	slices.SortFunc(own, compareIDs)
	return []iter.Seq[*cluster.Instance]{slices.Values(own)}
}

func compareIDs(a, b *cluster.Instance) int { return cmp.Compare(a.ID, b.ID) }

// usageOf finds the periods in which servers had one size in a project, or in any, and cuts a page of servers out of them.
// They are sorted by server and time.
func (c *call) usageOf(project cluster.ProjectID, p *period) (found []*cluster.ServerPeriod, next string, err error) {
	page := rest.Page{Limit: math.MaxInt}
	if c.Version >= usagePaged {
		if page, err = rest.ParsePage(c.R, false); err != nil {
			return nil, "", err
		}
	}
	first, periods := cluster.InstanceID(page.Marker), map[cluster.InstanceID][]*cluster.ServerPeriod{}
	sources := []iter.Seq[*cluster.ServerPeriod]{c.View.ServerPeriods(first)}
	for _, servers := range c.usageCandidates(project, first) {
		sources = append(sources, lastPeriods(servers))
	}
	for _, source := range sources {
		servers, last := 0, cluster.InstanceID("")
		for x := range source {
			if x.Server < first || project != "" && project != x.Project || !p.overlaps(x) {
				continue
			}
			if x.Server != last {
				if servers > page.Limit { // There are enough for the marker and the page.
					break
				}
				servers, last = servers+1, x.Server
			}
			periods[x.Server] = append(periods[x.Server], new(*x))
		}
	}
	ids, next, err := cutPage(slices.Sorted(maps.Keys(periods)), page, func(id cluster.InstanceID) string { return string(id) })
	for _, id := range ids {
		found = append(found, periods[id]...)
	}
	return found, next, err
}

// lastPeriods yields the last period of each server. Each is valid until the next.
func lastPeriods(servers iter.Seq[*cluster.Instance]) iter.Seq[*cluster.ServerPeriod] {
	return func(yield func(*cluster.ServerPeriod) bool) {
		var x cluster.ServerPeriod
		for in := range servers {
			if x = in.LastPeriod(); !yield(&x) {
				return
			}
		}
	}
}

func (c *call) listUsage() error {
	if err := c.checkQuery("start", "end", "detailed", "limit", "marker"); err != nil {
		return err
	}
	p, err := c.period("")
	if err != nil {
		return err
	}
	all, next, err := c.usageOf("", &p)
	if err != nil {
		return err
	}
	projects := map[cluster.ProjectID][]*cluster.ServerPeriod{}
	for _, in := range all {
		projects[in.Project] = append(projects[in.Project], in)
	}
	spent := c.spent("", &p)
	for id := range spent {
		projects[id] = append(projects[id], nil...) // one that has nothing else is there, too
	}
	var j writer
	j.open('{').key("tenant_usages").open('[')
	for id, servers := range sorted(projects) {
		c.writeUsage(&j, &p, id, servers, spent[id])
	}
	j.close(']')
	if next != "" {
		c.writeNext(&j, "tenant_usages_links", next)
	}
	j.close('}')
	return c.send(http.StatusOK, &j)
}

func (c *call) showUsage() error {
	if err := c.checkQuery("start", "end", "detailed", "limit", "marker"); err != nil {
		return err
	}
	id := cluster.ProjectID(c.Param("project"))
	if id != c.Caller.ProjectID() {
		if err := c.allow("os-simple-tenant-usage:show", admin); err != nil {
			return err
		}
	}
	p, err := c.period(id)
	if err != nil {
		return err
	}
	p.detailed = true
	servers, next, err := c.usageOf(id, &p)
	if err != nil {
		return err
	}
	var j writer
	j.open('{').key("tenant_usage")
	spent, before := c.spent(id, &p)[id]
	if len(servers) == 0 && !before || id == "" {
		j.open('{').close('}')
	} else {
		c.writeUsage(&j, &p, id, servers, spent)
	}
	if next != "" {
		c.writeNext(&j, "tenant_usage_links", next)
	}
	j.close('}')
	return c.send(http.StatusOK, &j)
}

// writeUsage writes the usage of one project: of servers, and what others used before.
func (c *call) writeUsage(j *writer, p *period, id cluster.ProjectID, servers []*cluster.ServerPeriod, sum used) {
	j.open('{').field("tenant_id", string(id))
	if sum.hours > 0 && p.detailed {
		j.key("kilonova:unlisted_hours").float(sum.hours)
	}
	for _, x := range servers {
		h := p.hours(x)
		sum = sum.plus(used{h, h * float64(x.VCPUs), h * float64(x.MemoryMiB), h * float64(x.DiskGiB)})
	}
	if p.detailed {
		j.key("server_usages").open('[')
		for _, x := range servers {
			c.writeServerUsage(j, p, x)
		}
		j.close(']')
	}
	j.key("total_local_gb_usage").float(sum.disk).key("total_vcpus_usage").float(sum.cpu).key("total_memory_mb_usage").float(sum.memory)
	j.key("total_hours").float(sum.hours).key("start").micros(p.start).key("stop").micros(p.stop).close('}')
}

// writeServerUsage shows a period that has ended as a terminated server, so that clients count only the last as active.
func (c *call) writeServerUsage(j *writer, p *period, x *cluster.ServerPeriod) {
	state := "terminated"
	if in, ok := c.View.Instance(x.Server); ok && x.To == 0 {
		state = string(in.Status.VM)
	}
	j.open('{').key("hours").float(p.hours(x)).field("flavor", x.Flavor).field("instance_id", string(x.Server)).field("name", x.Name)
	j.field("tenant_id", string(x.Project)).fieldNum("memory_mb", x.MemoryMiB).fieldNum("local_gb", x.DiskGiB)
	j.fieldNum("vcpus", x.VCPUs).key("started_at").micros(x.From).key("ended_at").micros(x.To)
	j.field("state", state).fieldNum("uptime", int64(p.end(x).Sub(x.From).Seconds())).close('}')
}
