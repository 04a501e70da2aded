package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
)

// measurePages has Chromium open every page and tab of the web UI in a small and a large cloud.
func measurePages(ctx context.Context, b *bench) error {
	b.close()
	if out, err := exec.CommandContext(ctx, "scripts/ui", "install").CombinedOutput(); err != nil {
		return fmt.Errorf("install the web UI's packages (from the root of the repository): %w: %s", err, out)
	}
	small := maps.Clone(smallCloud)
	small["servers"] = fewServers
	large, err := small.grown(dimensions...)
	if err != nil {
		return err
	}
	before, err := b.timePages(ctx, small)
	if err != nil {
		return err
	}
	times, err := b.timePages(ctx, large)
	if err != nil {
		return err
	}
	pages := slices.SortedFunc(maps.Keys(times), func(x, y string) int { return cmp.Compare(median(times[y]), median(times[x])) })
	slow := 0
	for i, page := range pages {
		if median(times[page]) > maxShowMillis {
			slow++
		} else if i >= worstShown {
			break
		}
		name := fmt.Sprintf("/ui/%s among 10,000 servers; %s ms among 1,000", page, number(median(before[page])))
		b.add(figure{Name: name, Unit: "ms", Values: times[page], Limit: maxShowMillis})
	}
	b.add(figure{Name: fmt.Sprintf("of %d pages, those that take over a second", len(pages)), Values: []float64{float64(slow)}, Zero: true})
	return nil
}

// timePages returns each page's times in milliseconds.
func (b *bench) timePages(ctx context.Context, size cloudSize) (times map[string][]float64, err error) {
	c, err := newSweepCloud(ctx, b.options, size)
	if err != nil {
		return nil, err
	}
	defer c.close()
	script := exec.CommandContext(ctx, "node", "web/tests/bench/pages.js", c.CloudsFile(), sweepProject, strconv.Itoa(b.runs), b.match)
	script.Stderr = os.Stderr
	out, err := script.Output()
	if err == nil {
		err = json.Unmarshal(out, &times)
	}
	if err != nil {
		return nil, fmt.Errorf("measure in the browser: %w", err)
	}
	return times, nil
}
