package importer

import (
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file describes a move.

// MoveSummary is the state of a move. Its JSON is the command line's output.
type MoveSummary struct {
	Bytes     int64    `json:"bytes"` // the most that is copied
	Notes     []string `json:"notes"`
	ProjectID string   `json:"project_id"`
	Refusals  []string `json:"refusals"`
	Status    string   `json:"status"`
}

// IsComplete reports whether the project has moved.
func (m *Move) IsComplete() bool { return m.state.Status == "complete" }

// Summary describes the plan, or after Run its result.
func (m *Move) Summary() MoveSummary {
	s := MoveSummary{
		Bytes: m.last.bytes(), Notes: m.state.Notes, ProjectID: m.project.ID, Status: m.state.Status,
		Refusals: append(append([]string{}, m.last.refusals...), m.state.Refusals...),
	}
	if !m.movedBefore {
		s.Notes = slices.Concat(m.last.notes, s.Notes)
	}
	return s
}

// OnAtSource names the servers and routers that were on when the source was last read.
func (m *Move) OnAtSource() string { return m.last.liveNames() }

// NeedsShutdown returns an error if something is on at the source, and the options do not turn it off.
func (m *Move) NeedsShutdown() error {
	if len(m.last.live) == 0 || m.options.Shutdown {
		return nil
	}
	return fmt.Errorf("nothing was changed, because these are still on at the source: %s; give --shutdown", m.OnAtSource())
}

// Decisions describes the plan in lines.
func (m *Move) Decisions() (lines []string) {
	p, saved := m.last, &m.last.Project
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	say("The project %s (%s) moves with its IDs:", saved.Name, saved.ID)
	for _, row := range []struct {
		what  string
		count int
	}{
		{"servers", len(p.Servers)}, {"volumes, with root disks", len(p.Volumes)}, {"images", len(p.Images)}, {"subnets", len(saved.Subnets)},
		{"routers", len(saved.Routers)}, {"floating IPs", len(saved.FloatingIPs)}, {"load balancers", len(saved.Balancers)},
		{"security groups", len(saved.Groups)}, {"server groups", len(saved.Catalog.ServerGroups)},
	} {
		if row.count > 0 {
			say("  %s: %d", row.what, row.count)
		}
	}
	say("At most %.1f GiB are copied. Each disk passes through a temporary image at the source, while its servers are off.", float64(p.bytes())/(1<<30))
	if len(p.Servers) > 0 {
		say("The servers are locked at the source, and stay so.")
	}
	if len(p.live) > 0 {
		say("--shutdown turns these off at the source, and on here: %s.", p.liveNames())
	}
	for _, s := range p.Servers {
		if s.Power != cluster.WantOn {
			say("The server %s stays off. See --start.", s.Spec.Name)
		}
	}
	return lines
}
