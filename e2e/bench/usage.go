package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// usageGuests real guests are measured, and the result is scaled to usageGoalGuests. That also
	// multiplies the fixed cost of a sample, so the figure errs on the high side.
	usageGuests     = 20
	usageGoalGuests = 100
	maxUsagePercent = 1 // of one core

	// A node samples at each multiple of usageInterval on the wall clock. The window around that
	// moment begins usageLead earlier.
	usageInterval = 30 * time.Second
	usageLead     = 500 * time.Millisecond
	usageWindow   = 3 * time.Second
)

// usagePrograms are the processes that share the cost of a sample, by the start of their names.
var usagePrograms = []string{"kilonova", "libvirtd", "qemu"}

// measureUsage runs paused guests, each with a disk, a config drive and a NIC, on one host. The
// cost of a sample is the CPU time in the window around it, less that of an equal time without one.
func measureUsage(ctx context.Context, b *bench) error {
	return b.withLabCluster(ctx, 1, []string{"--log-level", "info", "--cpu-ratio", "100", "--disk-ratio", "100"}, func(t *labCluster) error {
		if err := t.createPaused(ctx, usageGuests); err != nil {
			return err
		}
		w, err := startWatch(b.dir, nil)
		if err != nil {
			return err
		}
		shares, err := sampleCosts(ctx, t.cloud.Nodes[0].Host.PID(), 2*b.runs)
		for program, all := range shares { // every other sample reads memory and disks, too
			shares[program] = nil
			for i := 1; i < len(all); i += 2 {
				shares[program] = append(shares[program], (all[i-1]+all[i])/2)
			}
		}
		during := w.stop()
		total := make([]float64, len(shares[usagePrograms[0]]))
		for _, program := range usagePrograms {
			b.note("%s: %s %% of a core", program, number(median(shares[program])))
			for i, share := range shares[program] {
				total[i] += share
			}
		}
		b.add(figure{
			Name: fmt.Sprintf("sampling %d guests (scaled from %d), with libvirtd and QEMU", usageGoalGuests, usageGuests),
			Unit: "% of a core", Values: total, Limit: maxUsagePercent, During: during,
		})
		return err
	})
}

func (t *labCluster) createPaused(ctx context.Context, count int) error {
	if err := (&testCluster{admin: t.admin}).liftQuota(ctx, t.admin.where); err != nil {
		return err
	}
	for range count {
		var made struct{ Server struct{ ID string } }
		if err := t.admin.post(ctx, "/compute/v2.1/servers", t.resources.server("bench", 1), &made); err != nil {
			return err
		}
		if _, err := t.waitActive(ctx, made.Server.ID); err != nil {
			return err
		}
		if err := t.admin.post(ctx, "/compute/v2.1/servers/"+made.Server.ID+"/action", map[string]any{"pause": nil}, nil); err != nil {
			return err
		}
	}
	return sleep(ctx, settleTime)
}

// sampleCosts returns, for each program of the host whose first process is init, the share of a
// core in per cent that each of the next samples cost, scaled to usageGoalGuests.
func sampleCosts(ctx context.Context, init, runs int) (map[string][]float64, error) {
	shares := map[string][]float64{}
	start := time.Now().Add(usageWindow).Truncate(usageInterval).Add(usageInterval - usageLead)
	for range runs {
		var used [3]map[string]time.Duration
		for i, after := range []time.Duration{0, usageWindow, usageInterval} {
			err := sleep(ctx, time.Until(start.Add(after)))
			if err == nil {
				used[i], err = cpuByProgram(init)
			}
			if err != nil {
				return shares, err
			}
		}
		for _, p := range usagePrograms {
			idle := (used[2][p] - used[1][p]).Seconds() * usageWindow.Seconds() / (usageInterval - usageWindow).Seconds()
			cost := (used[1][p] - used[0][p]).Seconds() - idle
			shares[p] = append(shares[p], 100*cost/usageInterval.Seconds()*usageGoalGuests/usageGuests)
		}
		start = start.Add(usageInterval)
	}
	return shares, nil
}

// cpuByProgram is programsOf for a host that runs all of usagePrograms.
func cpuByProgram(init int) (map[string]time.Duration, error) {
	used, err := programsOf(init)
	if err == nil && len(used) != len(usagePrograms) {
		return nil, fmt.Errorf("found only %v among the host's processes, want %v", used, usagePrograms)
	}
	return used, err
}

// programsOf adds up the CPU time of the processes that share the PID namespace of init.
func programsOf(init int) (map[string]time.Duration, error) {
	host, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", init))
	if err != nil {
		return nil, err
	}
	used := map[string]time.Duration{}
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		if ns, _ := os.Readlink(dir + "/ns/pid"); ns != host {
			continue
		}
		name, _ := os.ReadFile(dir + "/comm") // the process may have exited
		pid, _ := strconv.Atoi(filepath.Base(dir))
		// This is the clock that clock_getcpuclockid(3) returns. /proc counts only ticks of 10 ms.
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) != nil {
			continue
		}
		for _, p := range usagePrograms {
			if strings.HasPrefix(string(name), p) {
				used[p] += time.Duration(t.Nano())
			}
		}
	}
	return used, nil
}
