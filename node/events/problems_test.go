package events

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// One problem passes by itself. Another lasts, and later concerns a second volume too.
func TestWatchProblems_RecordsWhatLastsOnceForEachObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		c.Must(&cluster.CreateWebhook{Webhook: cluster.Webhook{ID: "w", Name: "w", URL: "https://hooks.test/"}})
		began := time.Now()
		read := func(*cluster.View) clusterapi.Status {
			lost := clusterapi.StatusCheck{Level: "problem", Code: "volume_lost", Text: "a", About: &clusterapi.Concerned{First: []clusterapi.Ref{{ID: "a"}}}}
			if time.Since(began) > time.Hour {
				lost.Text, lost.About.First = "a, b", append(lost.About.First, clusterapi.Ref{ID: "b"})
			}
			checks := []clusterapi.StatusCheck{lost, {Level: "gap", Text: "gap"}, {Level: "problem", Code: "server_error", Text: "error"}}
			if time.Since(began) < problemGrace {
				checks = append(checks, clusterapi.StatusCheck{Level: "problem", Name: "hosts", Text: "brief"})
			}
			return clusterapi.Status{Checks: checks}
		}
		defer start(t, func(ctx context.Context) { WatchProblems(ctx, c, read) })()
		time.Sleep(3 * time.Hour)
		var got []string
		for e := range c.Local().Events("", 0) {
			if isAlert(e) {
				got = append(got, headline(e, quoted)+": "+e.Message)
			}
		}
		if want := []string{"The cluster has a problem: a See kilonova status.", "The cluster has a problem: a, b See kilonova status."}; !slices.Equal(got, want) {
			t.Errorf("the alerts are %q", got)
		}
	})
}
