package usage

import (
	"math"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// A span is a range of time that clients can ask for.
type span struct {
	name  string
	step  int64 // seconds
	steps int64
}

var spans = [...]span{
	{"hour", 30, 120}, {"day", 15 * 60, 96}, {"week", 60 * 60, 168}, {"month", 3 * 60 * 60, 240}, {"year", 24 * 60 * 60, 365},
}

// These are positions in spans.
const (
	hourSpan = 0
	weekSpan = 2
	yearSpan = 4
)

func spanNamed(name string) (int, error) {
	i := slices.IndexFunc(spans[:], func(s span) bool { return s.name == name })
	if i < 0 {
		return 0, cluster.Errorf(cluster.Invalid, "The range must be hour, day, week, month or year.")
	}
	return i, nil
}

// slot numbers the steps since the Unix epoch.
func (s span) slot(t time.Time) int64 { return t.Unix() / s.step }

// A point holds the averages of one step.
type point [seriesCount]value

// A timeline holds the consecutive points of one span.
type timeline struct {
	first  int64 // the slot of points[0]
	points []point

	// The samples of the last point: their values times their weights, and the weights.
	sums, weights [seriesCount]float32
}

// A history is what one instance or host used.
type history [len(spans)]timeline

// add records a sample that covers the given time up to end, in the step that holds its middle.
func (h *history) add(s sample, end time.Time, covers time.Duration) {
	for i, sp := range spans {
		h[i].add(s, sp.slot(end.Add(-covers/2)), covers, sp)
	}
}

// add records a sample in a slot. It ignores one that would erase more than a week of samples: a
// host that starts with its clock far behind must not lose its year.
func (t *timeline) add(s sample, slot int64, covers time.Duration, sp span) {
	var erased int64
	for later := max(slot+1, t.first); later <= t.last(); later++ {
		if t.at(later) != (point{}) {
			erased += sp.step
		}
	}
	if week := spans[weekSpan]; erased > week.step*week.steps {
		return
	}
	t.endAt(slot, sp)
	for series, v := range s {
		if !math.IsNaN(v) {
			t.accumulate(series, float32(v*covers.Seconds()), float32(covers.Seconds()))
		}
	}
}

// extendWeek derives the month and the year from the week, for a history that was stored without them.
func (h *history) extendWeek() {
	week, step := &h[weekSpan], spans[weekSpan].step
	for i, p := range week.points {
		s := unknownSample()
		for series, v := range p {
			if v != unknown {
				s[series] = v.float()
			}
		}
		for longer := weekSpan + 1; longer < len(spans); longer++ {
			sp := spans[longer]
			h[longer].add(s, (week.first+int64(i))*step/sp.step, time.Duration(step)*time.Second, sp)
		}
	}
}

func (t *timeline) accumulate(series int, sum, weight float32) {
	t.sums[series] += sum
	t.weights[series] += weight
	if t.weights[series] > 0 {
		t.points[len(t.points)-1][series] = pack(float64(t.sums[series] / t.weights[series]))
	}
}

func (t *timeline) last() int64 { return t.first + int64(len(t.points)) - 1 }

func (t *timeline) at(slot int64) point {
	if slot < t.first || slot > t.last() {
		return point{}
	}
	return t.points[slot-t.first]
}

// endAt makes slot the last one. It drops the points that are then too old and, if the clock was
// set back, those that are in the future.
func (t *timeline) endAt(slot int64, sp span) {
	if len(t.points) > 0 && slot == t.last() {
		return
	}
	t.sums, t.weights = [seriesCount]float32{}, [seriesCount]float32{}
	oldest := slot - sp.steps + 1
	switch {
	case len(t.points) == 0 || slot < t.first || oldest > t.last():
		t.first, t.points = slot, nil
	case oldest > t.first:
		t.first, t.points = oldest, slices.Delete(t.points, 0, int(oldest-t.first))
	}
	n := slot - t.first + 1
	if n > int64(cap(t.points)) { // append would allocate more than the span can hold
		t.points = append(make([]point, 0, min(n+n/4, sp.steps)), t.points...)
	}
	kept := min(int64(len(t.points)), n)
	t.points = t.points[:n]
	clear(t.points[kept:])
}

// merge fills the gaps of h from what another node recorded. A step that is still being filled
// becomes the average of the samples of both.
func (h *history) merge(other *history) {
	for i, sp := range spans {
		mine, theirs := &h[i], &other[i]
		if len(theirs.points) == 0 {
			continue
		}
		first, last := theirs.first, theirs.last()
		if len(mine.points) > 0 {
			first, last = min(first, mine.first), max(last, mine.last())
		}
		merged := timeline{first: max(first, last-sp.steps+1)}
		merged.points = make([]point, last-merged.first+1)
		for _, from := range []*timeline{theirs, mine} {
			for j := range merged.points {
				for series, v := range from.at(merged.first + int64(j)) {
					if v != unknown {
						merged.points[j][series] = v
					}
				}
			}
			if len(from.points) > 0 && from.last() == last {
				for series := range seriesCount {
					merged.accumulate(series, from.sums[series], from.weights[series])
				}
			}
		}
		*mine = merged
	}
}

// fill is merge for a history of the same samples, which must not count twice. It changes other.
func (h *history) fill(other *history) {
	for i := range other {
		other[i].sums, other[i].weights = [seriesCount]float32{}, [seriesCount]float32{}
	}
	h.merge(other)
}

// since returns the end of h, from the steps that hold a time. It shares its points with h.
func (h *history) since(start time.Time) *history {
	end := *h
	for i, sp := range spans {
		t := &end[i]
		skipped := min(max(sp.slot(start)-t.first, 0), int64(len(t.points)))
		t.first, t.points = t.first+skipped, t.points[skipped:]
	}
	return &end
}

// dropIfAhead empties the timelines that end more than a step after now. They are from a node whose
// clock is ahead, and merging them would push the true points out.
func (h *history) dropIfAhead(now time.Time) {
	for i, sp := range spans {
		if h[i].last() > sp.slot(now)+1 {
			h[i] = timeline{}
		}
	}
}

// expired reports whether no range shows any of the history.
func (h *history) expired(now time.Time) bool {
	return h[yearSpan].last() <= spans[yearSpan].slot(now)-spans[yearSpan].steps
}

// render returns the first count series of a span. It ends with the step that holds sampled, or
// with the next one if that has a sample already.
func (t *timeline) render(sp span, count int, sampled time.Time) peer.UsageHistory {
	end := sp.slot(sampled)
	if t.last() == end+1 {
		end++
	}
	first := end - sp.steps + 1
	out := peer.UsageHistory{Step: sp.step, Times: make([]int64, sp.steps), Series: map[string][]*float64{}}
	for i := range sp.steps {
		out.Times[i] = (first + i) * sp.step
	}
	for series, name := range seriesNames[:count] {
		values := make([]*float64, sp.steps)
		for i := range sp.steps {
			if v := t.at(first + i)[series]; v != unknown {
				values[i] = new(rounded(series, v.float()))
			}
		}
		out.Series[name] = values
	}
	return out
}

// rounded drops the digits that have no meaning.
func rounded(series int, f float64) float64 {
	switch {
	case series == cpu, series >= cpuWait:
		return math.Round(f*1e4) / 1e4
	case series == readIOPS, series == writeIOPS, series == flushIOPS:
		return math.Round(f*100) / 100
	}
	return math.Round(f)
}
