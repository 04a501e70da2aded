package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// The goals for ten times the records.
	maxGrowthOfOne = 1.5
	maxGrowthOfAll = 12

	// A smaller difference is not told from the nodes' own work.
	cpuNoise = 300 * time.Microsecond

	requestsPerRun = 3
	extraRuns      = 4 // of what misses its goal, which noise alone seldom does every time
	worstShown     = 15
	slowStep       = 2 * time.Second // and longer ones are shown at once
)

// growth is how one operation's cost changes with the size of the cloud.
type growth struct {
	name, unit   string
	small, large float64
	limit        float64
}

func (g growth) excess() float64 { return g.large / g.small / g.limit }

// sweep compares two clouds.
type sweep struct {
	*bench
	dimension string
	clouds    [2]*sweepCloud
	found     []growth
	untimed   []string
}

// measureSweep grows each dimension of a cloud by itself, and reports the operations whose cost grows most.
func measureSweep(ctx context.Context, b *bench) error {
	b.close()
	var all []growth
	var failed error
	for dimension := range strings.SplitSeq(b.dimensions, ",") {
		b.note("ten times the %s", dimension)
		s := &sweep{bench: b, dimension: dimension}
		failed = errors.Join(failed, s.run(ctx))
		if len(all) == 0 && len(s.untimed) > 0 {
			b.note("%d routes have no record to read, or need a query: %s", len(s.untimed), strings.Join(s.untimed, " "))
		}
		all = append(all, s.found...)
	}
	if len(all) == 0 {
		return cmp.Or(failed, fmt.Errorf("no operation contains %q", b.match))
	}
	slices.SortStableFunc(all, func(x, y growth) int { return cmp.Compare(y.excess(), x.excess()) })
	missed := 0
	for i, g := range all {
		if g.excess() > 1 {
			missed++
		} else if i >= worstShown && b.match == "" {
			break
		}
		name := fmt.Sprintf("%s: from %s to %s %s", g.name, number(g.small), number(g.large), g.unit)
		b.add(figure{Name: name, Unit: "times", Values: []float64{g.large / g.small}, Limit: g.limit})
	}
	b.add(figure{Name: fmt.Sprintf("of %d comparisons with seed %d, those that miss their goal", len(all), b.seed), Values: []float64{float64(missed)}, Zero: true})
	return failed
}

func (s *sweep) run(ctx context.Context) error {
	large, err := smallCloud.grown(strings.Split(s.dimension, "+")...)
	if err != nil {
		return err
	}
	for i, size := range []cloudSize{smallCloud, large} {
		if s.clouds[i], err = newSweepCloud(ctx, s.options, size); err != nil {
			return err
		}
		defer s.clouds[i].close()
	}
	for _, pattern := range readRoutes() {
		// Nova's later microversions lack some routes.
		if s.matches(pattern) && s.timeRoute(ctx, pattern, microversions) != nil && s.timeRoute(ctx, pattern, "compute 2.1") != nil {
			s.untimed = append(s.untimed, pattern)
		}
	}
	var failed error
	for _, b := range sweepScript() {
		matches := slices.ContainsFunc(b.steps, func(one step) bool { return s.matches(one.String()) })
		if matches && (b.kind == "repeat" || b.kind == "once") && ctx.Err() == nil {
			failed = errors.Join(failed, s.timeBlock(ctx, b))
		}
	}
	return errors.Join(ctx.Err(), failed)
}

// matches reports whether an operation has one of the texts of --match.
func (s *sweep) matches(operation string) bool {
	return slices.ContainsFunc(strings.Split(s.match, ","), func(text string) bool { return strings.Contains(operation, text) })
}

// timeRoute compares the cheapest of several requests, because the nodes' own work only ever adds to one.
func (s *sweep) timeRoute(ctx context.Context, pattern, versions string) error {
	var least [2]cost
	for _, c := range s.clouds {
		c.user.versions = versions
		defer func() { c.user.versions = "" }()
	}
	for run := 0; s.again(run, misses(routeScope(pattern), least)); run++ {
		for i, c := range s.clouds {
			path, err := c.pathOf(ctx, pattern)
			for n := 0; err == nil && n < requestsPerRun; n++ {
				var spent cost
				spent, err = c.run(ctx, step{words: []string{"GET", path}})
				least[i] = cheaper(least[i], spent)
			}
			if err != nil {
				return err
			}
		}
	}
	s.record("GET "+pattern, routeScope(pattern), least)
	return nil
}

// timeBlock runs a block in both clouds in turns. A step that has failed gives no figure.
func (s *sweep) timeBlock(ctx context.Context, b block) error {
	least, errs := make([][2]cost, len(b.steps)), make([]error, len(b.steps))
	missed := func() (some bool) {
		for at, one := range b.steps {
			some = some || one.scope != "-" && errs[at] == nil && misses(one.scope, least[at])
		}
		return some
	}
	for run := 0; run == 0 || b.kind != "once" && s.again(run, missed()); run++ {
		for i, c := range s.clouds {
			c.counter++
			c.vars["n"] = fmt.Sprint("made-", c.counter)
			for at, one := range b.steps {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				began := time.Now()
				spent, err := s.timeStep(ctx, c, b, one)
				if took := time.Since(began); took > slowStep {
					s.note("%s took %.0f s, and %s ms of CPU time", one, took.Seconds(), number(millis(spent.cpu())))
				}
				if err != nil {
					errs[at] = fmt.Errorf("%s, the %s cloud: %w", s.dimension, []string{"small", "large"}[i], err)
				}
				least[at][i] = cheaper(least[at][i], spent)
			}
		}
	}
	for at, one := range b.steps {
		if one.scope != "-" && errs[at] == nil {
			s.record(fmt.Sprintf("%.70s", one), one.scope, least[at])
		}
	}
	return errors.Join(errs...)
}

// timeStep takes a step. The memory of long work on all objects is what the nodes allocate.
func (s *sweep) timeStep(ctx context.Context, c *sweepCloud, b block, one step) (cost, error) {
	if b.kind != "once" || one.scope != "all" {
		return c.run(ctx, one)
	}
	before, err := c.allocated(ctx)
	if err != nil {
		return cost{}, err
	}
	spent, err := c.run(ctx, one)
	if err != nil {
		return cost{}, err
	}
	after, err := c.allocated(ctx)
	spent.memory = after - before
	return spent, err
}

// allocated returns the bytes that the nodes of both sites have allocated since their start.
func (c *sweepCloud) allocated(ctx context.Context) (sum float64, err error) {
	if c.second != nil {
		sum, err = c.second.allocated(ctx)
	}
	for _, url := range c.urls() {
		at := c.admin.at(url)
		bytes, failed := at.metric(ctx, "go_memstats_alloc_bytes_total")
		at.close()
		sum, err = sum+bytes, errors.Join(err, failed)
	}
	return sum, err
}

func cheaper(a, b cost) cost {
	if a == (cost{}) {
		return b
	}
	return cost{min(a.nodes, b.nodes), min(a.command, b.command), min(a.memory, b.memory)}
}

// again reports whether another run follows a number of them.
func (s *sweep) again(runs int, missed bool) bool {
	return runs < s.runs || missed && runs < s.runs+extraRuns
}

func misses(scope string, costs [2]cost) bool { return growthOfTime("", scope, costs).excess() > 1 }

func growthOfTime(name, scope string, costs [2]cost) growth {
	g := growth{name, "ms", millis(max(costs[0].cpu(), cpuNoise)), millis(costs[1].cpu()), maxGrowthOfAll}
	if scope == "one" {
		g.limit = maxGrowthOfOne
	}
	return g
}

func (s *sweep) record(name, scope string, costs [2]cost) {
	g := growthOfTime(s.dimension+": "+name, scope, costs)
	s.found = append(s.found, g)
	if small, large := costs[0].memory, costs[1].memory; small > 0 {
		s.found = append(s.found, growth{g.name, "MiB", small / (1 << 20), large / (1 << 20), g.limit})
	}
}
