package raftfsm

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A single proposer never waits for others; after an entry that many shared, the next one does, but not for long.
func TestCrowd_OnlyACrowdIsWaitedFor(t *testing.T) {
	for name, c := range map[string]struct {
		last batchForecast
		want time.Duration
	}{
		"nothing yet":           {batchForecast{}, 0},
		"one on a slow disk":    {batchForecast{1, time.Second}, 0},
		"many":                  {batchForecast{20, 6 * time.Millisecond}, 6 * time.Millisecond},
		"many, slow disk":       {batchForecast{20, time.Second}, maxBatchDelay},
		"few, and few who wait": {batchForecast{}.after(minSharedBatch-1, minSharedBatch-1, time.Second), 0},
	} {
		if got := c.last.delay(); got != c.want {
			t.Errorf("%s: it waits for %v, want %v", name, got, c.want)
		}
	}
}

// One part of a crowd was answered while another waited. The next entry is for both.
func TestCrowd_ItsPartsComeTogether(t *testing.T) {
	if c := (batchForecast{}).after(20, 15, time.Millisecond); c.size != 35 {
		t.Errorf("%d are expected", c.size)
	}
}

// Many propose at once and then go away. The one who comes next, and alone, is answered after maxBatchDelay at the latest, and those
// after it at once.
func TestPropose_ACrowdThatLeftDelaysNobodyForLong(t *testing.T) {
	synctest.Test(t, crowdThatLeftDelaysNobodyForLong)
}

func crowdThatLeftDelaysNobodyForLong(t *testing.T) {
	l := newLab(t)
	leader := l.found()
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() { l.must(leader, project(i)) })
	}
	wg.Wait()
	for i := range 10 {
		start := time.Now()
		if _, err := leader.Propose(context.Background(), project(100+i)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > maxBatchDelay || i > 5 && took > 0 {
			t.Errorf("proposal %d after the crowd took %v", i, took)
		}
	}
}

// The disk is busy with one command while others come. They share the entries after it: each write to the disk that is spared is time that nobody
// waits for, and a cluster that wrote them one by one would agree to few things a second. An entry holds as much as it may, and the rest goes into the next.
func TestPropose_WhoComesMeanwhileSharesAnEntry(t *testing.T) {
	large := strings.Repeat("x", cluster.MaxEntryBytes/9) // eight and a little fit into one entry
	for name, c := range map[string]struct {
		commands int
		text     string // in each
		entries  uint64 // that they share
	}{
		"many small ones": {64, "", 1},
		"some large ones": {20, large, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := entriesOfACrowd(t, c.commands, c.text); got != c.entries {
					t.Errorf("%d commands are in %d entries of the log, want %d", c.commands, got, c.entries)
				}
			})
		})
	}
}

// entriesOfACrowd proposes commands while the disk stands still, wants them all done, and counts the entries that they are in.
func entriesOfACrowd(t *testing.T, commands int, text string) uint64 {
	l, leader, goOn := standstill(t)
	before := leader.Stats().Last
	var wg sync.WaitGroup
	for i := range commands {
		c := project(1 + i)
		c.Op.(*cluster.PutProject).Project.Description = text
		wg.Go(func() { l.must(leader, c) })
	}
	synctest.Wait() // they wait
	goOn()
	wg.Wait()
	return leader.Stats().Last - before - 1 // project 0 has its own
}

// standstill founds a cluster of one whose disk stands still while it writes project 0, until goOn.
func standstill(t *testing.T) (l *lab, leader *replica, goOn func()) {
	l = newLab(t)
	disk := make(chan struct{}, 1) // full: the disk stands still
	l.seams.wrapStore = func(s boltStore) boltStore { return frozen{s, func() { disk <- struct{}{}; <-disk }} }
	leader = l.found()
	disk <- struct{}{}
	written := make(chan struct{})
	go func() {
		defer close(written)
		l.must(leader, project(0))
	}()
	synctest.Wait() // it is being written
	return l, leader, func() { <-disk; <-written }
}

// The disk stands still, and more comes than may wait. What finds no room is refused at once and never done, and the rest is.
func TestPropose_WhatFindsNoRoomIsNeverDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, leader, goOn := standstill(t)
		const beyond = 100
		outcomes := make([]error, maxQueued+beyond)
		var wg sync.WaitGroup
		for i := range outcomes {
			wg.Go(func() { _, outcomes[i] = leader.Propose(context.Background(), project(1+i)) })
		}
		synctest.Wait()
		goOn()
		wg.Wait()
		refused := 0
		for i, err := range outcomes {
			if err != nil {
				refused++
			}
			if err != nil && !errors.Is(err, errNotApplied) {
				t.Errorf("project %d: %v", 1+i, err)
			}
			if there := hasProject(leader.View(), 1+i); there != (err == nil) {
				t.Errorf("project %d is there: %t, and was answered %v", 1+i, there, err)
			}
		}
		if refused == 0 || refused > beyond {
			t.Errorf("%d are refused", refused)
		}
	})
}
