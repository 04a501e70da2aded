package clusterapi

import (
	"cmp"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Scrub is the state of the comparison of a server's copies.
type Scrub struct {
	State   string     `json:"state"` // idle, waiting or running
	Percent int        `json:"percent"`
	Error   string     `json:"error,omitempty"` // why it makes no progress
	Last    *LastScrub `json:"last,omitempty"`
}

// LastScrub is the result of the last scrub that has ended.
type LastScrub struct {
	Ended    time.Time           `json:"ended"`
	Result   cluster.ScrubResult `json:"result"`
	Copies   int                 `json:"copies"`
	Note     string              `json:"note,omitempty"` // the findings in words
	Findings []ScrubFinding      `json:"findings"`
}

// ScrubFinding is the first place at which a copy is wrong in one way.
type ScrubFinding struct {
	Kind   cluster.FindingKind `json:"kind"`
	Node   string              `json:"node,omitempty"`
	Disk   string              `json:"disk"`
	Offset int64               `json:"offset"`
}

var ShowScrub = route("GET /instances/{instance}/scrub", forAdmins, classRead, (*call).showScrub,
	spec{summary: "Show the comparison of a server's copies"})

func (c *call) showScrub() (Scrub, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return Scrub{}, err
	}
	if in.IsStandby() {
		return standbyScrub(c.view, in), nil
	}
	scrub := in.Scrub()
	out := Scrub{State: "idle"}
	switch due := c.view.ScrubDue(in, time.Now()); {
	case due && scrub.Progress.Disk != "":
		out = Scrub{State: "running", Percent: scrub.Progress.Percent, Error: c.view.ReplaceHosts(scrub.Error, "")}
	case due, scrub.Requested && in.Replica != nil:
		out = Scrub{State: "waiting", Percent: scrub.Progress.Percent}
	}
	if last := scrub.Last; last.Result != "" {
		out.Last = &LastScrub{last.Ended.Std(), last.Result, len(last.Copies), c.view.ReplaceHosts(last.Note, ""), []ScrubFinding{}}
		for _, f := range last.Findings {
			name := string(f.Node)
			if n, ok := c.view.Node(f.Node); ok {
				name = n.Name
			}
			out.Last.Findings = append(out.Last.Findings, ScrubFinding{f.Kind, name, f.Disk, f.Offset})
		}
	}
	return out, nil
}

// standbyScrub sums up the scrubs of a standby server's own disks and of its volumes.
func standbyScrub(view *cluster.View, in *cluster.Instance) Scrub {
	last := LastScrub{Result: cluster.ScrubClean, Copies: 1, Findings: []ScrubFinding{}}
	for _, m := range view.StandbyParts(in.ID) {
		if view.StandbyScrubDue(m, time.Now()) {
			return Scrub{State: "waiting"}
		}
		if ended := m.Scrub.Ended.Std(); ended.After(last.Ended) {
			last.Ended = ended
		}
		if m.Scrub.Damage != "" {
			last.Result, last.Note = cluster.ScrubRepaired, m.Scrub.Damage
		}
	}
	return Scrub{State: "idle", Last: &last}
}

var RequestScrub = action("POST /instances/{instance}/scrub", forAdmins, classWrite, (*call).requestScrub,
	spec{summary: "Compare a server's copies now"})

func (c *call) requestScrub() error {
	in, err := c.visibleInstance()
	if err != nil {
		return err
	}
	_, err = rest.Change(c.r, c.Backend, &cluster.RequestScrub{ID: in.ID})
	return err
}

// changeScrubs returns the cluster's settings for scrubs with the requested change.
func (s *Settings) changeScrubs(v *cluster.View) (cluster.ScrubSettings, error) {
	next := v.Settings().Scrubs
	if n := s.ScrubDays; n != nil && *n != next.IntervalDays() {
		if next.Days = cmp.Or(*n, cluster.NoPeriodicScrubs); *n < 0 || *n > cluster.MaxScrubDays {
			return next, badSetting("scrub_days", "%d", "1 to %d, or 0 for no periodic scrubs", *n, cluster.MaxScrubDays)
		}
	}
	if n := s.ScrubMiBps; n != nil && *n != next.BytesPerSecond()>>20 {
		if next.MiBps = *n; *n < 1 || *n > cluster.MaxScrubMiBps {
			return next, badSetting("scrub_mibps", "%d", "1 to %d", *n, cluster.MaxScrubMiBps)
		}
	}
	return next, nil
}
