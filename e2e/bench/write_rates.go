package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// rateSpan is short, so that the sides of a ratio see the same load on the machine.
const rateSpan = 2 * time.Second

// writeLoad is a load of the small guest's "write-rate", which overwrites 16 MiB behind the first GiB.
type writeLoad struct {
	kind       string // synced, unsynced or journal
	kib, depth int
}

var syncedLoads = []writeLoad{{"synced", 4, 1}, {"synced", 4, deepQueue}, {"synced", 1024, 1}}

func (l writeLoad) String() string {
	if l.kind == "journal" {
		return "a journal's commits"
	}
	return fmt.Sprintf("%s %d KiB at depth %d", l.kind, l.kib, l.depth)
}

// writer is a disk in a guest.
type writer struct {
	name, device string
	goal         func(deviceKind, writeLoad) float64 // for its ratio to the first writer; nil or 0: none
	adapts       bool                                // it needs some writes to adapt to a device

	// ask runs the guest's program with these arguments, and returns what follows "RATE ".
	ask func(ctx context.Context, arguments string) (string, error)
}

func (w writer) rate(ctx context.Context, load writeLoad) (float64, error) {
	answer, err := w.ask(ctx, fmt.Sprintf("write-rate %s %d %d %d %s", w.device, load.kib, load.depth, rateSpan.Milliseconds(), load.kind))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", w.name, err)
	}
	rate, err := strconv.ParseFloat(strings.TrimSpace(answer), 64)
	if err != nil {
		return 0, fmt.Errorf("%s: the guest answered %q", w.name, answer)
	}
	return rate, nil
}

// compareOn runs each load on the writers in turns. It reports the rate of the first, and the ratios of the others to it.
func (b *bench) compareOn(ctx context.Context, devices slowDevices, kind deviceKind, loads []writeLoad, writers []writer) (err error) {
	defer func() { err = errors.Join(err, devices.become(noLatency)) }()
	if err := devices.become(kind); err != nil {
		return err
	}
	for _, load := range loads {
		figures := make([]figure, len(writers))
		for i, w := range writers {
			figures[i] = figure{Name: fmt.Sprintf("%s, %s, %s", kind.name, load, w.name), Unit: "times", AtLeast: true}
			if w.goal != nil {
				figures[i].Limit = w.goal(kind, load)
			}
			for n := 0; w.adapts && n < 2 && err == nil; n++ {
				_, err = w.rate(ctx, load)
			}
		}
		figures[0].Unit = "a second"
		for run := 0; run < b.runs && err == nil; run++ {
			for i, w := range writers {
				rate, rateErr := w.rate(ctx, load)
				if err = errors.Join(err, rateErr); i > 0 {
					rate /= figures[0].Values[run]
				}
				figures[i].Values = append(figures[i].Values, rate)
			}
		}
		if err != nil {
			return err
		}
		b.add(figures...)
	}
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		b.note("load averages after the runs with %s: %s", kind.name, strings.Fields(string(load))[:3])
	}
	return nil
}
