package clusterapi

import (
	"cmp"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Failover says what holds automatic failover back. Its lists have the names of nodes.
type Failover struct {
	Paused      bool       `json:"paused"`
	PausedAt    *time.Time `json:"paused_at,omitempty"`
	Reason      string     `json:"reason,omitempty"`
	Unconfirmed []string   `json:"unconfirmed"` // have not confirmed the pause

	Awaited  []string   `json:"awaited"` // have not returned since a cold start
	WaitEnds *time.Time `json:"wait_ends,omitempty"`

	// Stranded nodes were declared dead, and have HA servers without protection, which may still run.
	Stranded []string `json:"stranded"`
}

// FailoverPauseRequest is the optional body of a request to pause failover.
type FailoverPauseRequest struct {
	Reason string `json:"reason,omitempty"`
}

var ShowFailover = route("GET /failover", forAdmins, classRead, (*call).showFailover,
	spec{reply: "failover", summary: "Show what holds failover back"})

func (c *call) showFailover() (Failover, error) {
	return failoverOf(c.view), nil
}

var PauseFailover = httpRoute[FailoverPauseRequest, None]("POST /failover/pause", forAdmins, classWrite, (*call).pauseFailover,
	spec{noBarrier: true, summary: "Pause failover"})

// pauseFailover reads the body itself, because it is optional.
func (c *call) pauseFailover() (err error) {
	var body FailoverPauseRequest
	if c.r.ContentLength != 0 {
		body, err = rest.DecodeStrict[FailoverPauseRequest](c.r)
	}
	if err == nil {
		_, err = rest.Change(c.r, c.Backend, &cluster.PauseFailover{Reason: body.Reason})
	}
	return err
}

var ResumeFailover = action("POST /failover/resume", forAdmins, classWrite, (*call).resumeFailover,
	spec{noBarrier: true, summary: "Resume failover"})

func (c *call) resumeFailover() error {
	_, err := rest.Change(c.r, c.Backend, &cluster.ResumeFailover{})
	return err
}

func failoverOf(view *cluster.View) Failover {
	f := Failover{Paused: view.FailoverPaused(), Unconfirmed: []string{}, Awaited: []string{}, Stranded: []string{}}
	if p := view.FailoverPause(); p != nil {
		f.PausedAt, f.Reason = new(p.Since.Std()), p.Reason
	}
	if c := view.ColdStart(); c != nil {
		f.WaitEnds = new(c.Since.Std().Add(view.Settings().ColdStartLimit()))
	}
	for _, n := range view.PauseUnconfirmed() {
		f.Unconfirmed = append(f.Unconfirmed, n.Name)
	}
	for n := range view.Nodes() {
		if view.ColdStart().Awaits(n.ID) {
			f.Awaited = append(f.Awaited, n.Name)
		} else if n.Lost != nil && !n.Lost.Confirmed && hasStranded(view, n.ID) {
			f.Stranded = append(f.Stranded, n.Name)
		}
	}
	for _, names := range [][]string{f.Unconfirmed, f.Awaited, f.Stranded} {
		slices.SortFunc(names, compareNatural)
	}
	return f
}

func hasStranded(view *cluster.View, node cluster.NodeID) bool {
	for in := range view.ProtectedOn(node) {
		if in.HA() && !in.Protected() && !in.GivenUp() && view.Stays(in) == "" {
			return true
		}
	}
	return false
}

// changeColdStartWait returns the cluster's ColdStartWait with the requested change.
func (s *Settings) changeColdStartWait(v *cluster.View) (time.Duration, error) {
	present := v.Settings()
	d, err := usertext.Duration(s.ColdStartWait)
	switch {
	case s.ColdStartWait == "", err == nil && d == present.ColdStartLimit():
		return present.ColdStartWait, nil
	case err != nil || d < 0 || d > cluster.MaxColdStartWait:
		return 0, badSetting("cold_start_wait", "%.40q", "a duration from 0s to 24h", s.ColdStartWait)
	}
	return cmp.Or(d, cluster.NoColdStartWait), nil
}
