package clusterapi

import (
	"math"
	"slices"
	"time"
)

const (
	// trendDays is how far a trend looks back, and minTrendDays how many of them need a value.
	trendDays    = 30
	minTrendDays = 7

	// horizonDays is the furthest that a month of history is projected.
	horizonDays = 730

	// soonDays is how long before a resource is full the status warns of it.
	soonDays = 30
)

// Trend says whether the use of a resource grows, and when that makes it full.
type Trend struct {
	State  string  `json:"state"`
	Days   int     `json:"days"`              // with a value, among the last 30
	PerDay float64 `json:"per_day,omitempty"` // the growth, in the resource's unit
	FullOn string  `json:"full_on,omitempty"` // a date in UTC, for the state "filling"
	Soon   bool    `json:"soon,omitempty"`    // it is full, or will be within 30 days
}

// trendOf projects a resource. daily holds the averages of consecutive days, and ends with today.
func trendOf(g Gauge, daily []*float64, now time.Time) Trend {
	var days, values []float64
	for day, v := range daily[max(0, len(daily)-trendDays):] {
		if v != nil {
			days, values = append(days, float64(day)), append(values, *v)
		}
	}
	t, level := Trend{Days: len(days)}, g.Used
	// A moment's CPU load says little.
	if len(values) > 0 && (g.Unit == unitShare || math.IsNaN(level)) {
		level = median(values[max(0, len(values)-3):])
	}
	if t.Days >= minTrendDays {
		t.PerDay = steadyGrowth(days, values)
	}
	switch left := (g.Limit - level) / t.PerDay; {
	case g.Limit >= 0 && level >= g.Limit && level > 0 && g.Unit != unitShare:
		t.State, t.Soon = "full", true
	case t.Days < minTrendDays:
		t.State = "too_little_history"
	case t.PerDay == 0:
		t.State = "no_growth"
	case g.Limit < 0:
		t.State = "growing"
	case left > horizonDays:
		t.State = "distant"
	default:
		t.State, t.FullOn = "filling", now.UTC().Add(time.Duration(left*24*float64(time.Hour))).Format(time.DateOnly)
		t.Soon = left < soonDays
	}
	return t
}

// steadyGrowth returns the slope of the line through the medians of the first and the last third
// of the points, which outliers do not move. It returns 0 unless each third lies above the one
// before it by more than the usual distance of a point from that line. So neither noise nor a single
// jump, such as an import, counts as growth.
func steadyGrowth(days, values []float64) float64 {
	n := len(values)
	third := n / 3
	first, middle, last := median(values[:third]), median(values[third:n-third]), median(values[n-third:])
	start := median(days[:third])
	slope := (last - first) / (median(days[n-third:]) - start)
	distances := make([]float64, n)
	for i, v := range values {
		distances[i] = math.Abs(v - first - slope*(days[i]-start))
	}
	if noise := median(distances); middle-first <= noise || last-middle <= noise {
		return 0
	}
	return slope
}

// median returns one of the values, because the average of two would turn a jump into a slope.
func median(values []float64) float64 {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}
