package standbywatch

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// A standby gets no backup, and a network is missing for a while. The leader changes in between.
func TestWatcher_ReportsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := resttest.NewCloud(t)
		c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: c.Node.ID}})
		put := &cluster.PutStandby{ID: "s", Project: c.Projs["demo"], Target: "t", MaxAge: 15 * time.Minute}
		c.Must(put)
		var lacking atomic.Bool
		w := &Watcher{Cluster: c, Try: func(*cluster.View, *cluster.Standby) []cluster.StandbyProblem {
			if lacking.Load() {
				return []cluster.StandbyProblem{{Reason: "It lacks a network."}}
			}
			return nil
		}}
		registry := prometheus.NewRegistry()
		registry.MustRegister(w)
		lead := func(d time.Duration, wantEvents string, wantProblems float64) {
			t.Helper()
			ctx, cancel := context.WithCancel(t.Context())
			go w.Run(ctx)
			time.Sleep(d)
			var actions []string
			for e := range c.Local().EventsBefore("", math.MaxUint64) {
				if action, ok := strings.CutPrefix(e.Action, "standby."); ok && strings.Contains(e.Message, "project demo") {
					actions = slices.Insert(actions, 0, action)
				}
			}
			metrics, err := registry.Gather()
			if got := strings.Join(actions, " "); got != wantEvents || err != nil || metrics[0].Metric[0].Gauge.GetValue() != wantProblems {
				t.Errorf("the events are %q and the metrics %v (%v), want %q and %v problems", got, metrics, err, wantEvents, wantProblems)
			}
			cancel()
			synctest.Wait()
			if metrics, _ := registry.Gather(); len(metrics) != 0 {
				t.Errorf("a former leader exports %v", metrics)
			}
		}
		lead(14*time.Minute, "", 0)
		lead(5*time.Minute, "too_old", 0)
		lacking.Store(true)
		lead(5*time.Minute, "too_old blocked", 1)
		lead(5*time.Minute, "too_old blocked", 1)
		lacking.Store(false)
		put.MaxAge = time.Hour
		c.Must(put)
		lead(5*time.Minute, "too_old blocked caught_up unblocked", 0)
	})
}
