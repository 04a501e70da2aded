package usage

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const week = 7 * 24 * time.Hour

// values returns the memory series of a span at a time, with -1 for a gap.
func values(h *history, span int, at time.Duration) []float64 {
	return plain(h[span].render(spans[span], seriesCount, epoch.Add(at-Interval)).Series["memory"])
}

func plain(series []*float64) []float64 {
	out := make([]float64, len(series))
	for i, v := range series {
		if out[i] = -1; v != nil {
			out[i] = *v
		}
	}
	return out
}

func wantTail(t *testing.T, got []float64, want ...float64) {
	t.Helper()
	if tail := got[len(got)-len(want):]; !slices.Equal(tail, want) {
		t.Errorf("the series ends with %v, want %v", tail, want)
	}
}

func TestValue_IsAccurateOverItsRange(t *testing.T) {
	for f := smallest; f < 1<<49; f *= 1.37 {
		if got := pack(f).float(); math.Abs(got-f) > f*0.0005 {
			t.Fatalf("%g became %g", f, got)
		}
	}
	if pack(0).float() != 0 || pack(0) == unknown || pack(math.Inf(1)).float() < 1<<49 {
		t.Error("zero or infinity is stored wrongly")
	}
}

// A coarse step is the average of its samples, and a time without samples is a gap.
func TestHistory_AveragesAndKeepsGaps(t *testing.T) {
	h := steady(100, 0, 5*time.Minute)
	fill(h, 400, 5*time.Minute, 15*time.Minute)
	fill(h, 8, 30*time.Minute, 31*time.Minute)
	wantTail(t, values(h, 0, 32*time.Minute), -1, 8, 8, -1, -1)
	wantTail(t, values(h, 1, 32*time.Minute), -1, 300, -1, 8)
}

// A history allocates as it fills, and stops growing after a year.
func TestHistory_IsBounded(t *testing.T) {
	size := func(h *history) (n int) {
		for i := range h {
			n += cap(h[i].points) * 2 * seriesCount
		}
		return n
	}
	if n := size(steady(1, 0, time.Minute)); n > 240 {
		t.Errorf("a minute takes %d bytes", n)
	}
	const end = 53 * week
	h := steady(1, 0, end)
	one := histories{cluster.InstanceID(strings.Repeat("i", 255)): h}
	if n := size(h); n > 40000 || handOverBatch*len(currentFormat.encode(one)) > 1<<20 || capacityPageSize*len(yearFormat.encode(one))*4/3 > 1<<20 {
		t.Errorf("a year takes %d bytes", n)
	}
	for span := range spans {
		if got := values(h, span, end); slices.Contains(got, -1) {
			t.Errorf("the %s has gaps: %v", spans[span].name, got)
		}
	}
	if h.expired(epoch.Add(end+51*week)) || !h.expired(epoch.Add(end+53*week)) {
		t.Error("the history does not expire a year after its last sample")
	}
}

// The clock is set back. What is then in the future must not come back as the past.
func TestHistory_DropsTheFutureWhenTheClockIsSetBack(t *testing.T) {
	h := steady(1, 0, 10*time.Minute)
	fill(h, 2, 5*time.Minute, 5*time.Minute+Interval)
	fill(h, 3, 6*time.Minute, 6*time.Minute+Interval)
	wantTail(t, values(h, 0, 7*time.Minute), 1, 2, -1, 3, -1)
}

// The step in which an instance moved is the average over both hosts.
func TestMerge_JoinsTheHistoriesOfTwoHosts(t *testing.T) {
	h := steady(400, 25*time.Minute, 30*time.Minute)
	h.merge(steady(100, 0, 25*time.Minute))
	wantTail(t, values(h, 0, 26*time.Minute), 100, 100, 400, 400)
	wantTail(t, values(h, 1, 30*time.Minute), -1, 100, 200)
}
