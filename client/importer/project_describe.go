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
		Bytes: m.last.bytes(), Notes: m.state.Notes, ProjectID: m.idHere(m.project.ID), Status: m.state.Status,
		Refusals: append([]string{}, slices.Concat(m.refusals(m.last), m.state.Refusals, m.pathRefusals)...),
	}
	if !m.movedBefore {
		s.Notes = slices.Concat(m.last.notes, s.Notes)
		return s
	}
	for _, d := range m.missingCopies(m.last) {
		s.Notes = append(slices.Clip(s.Notes), fmt.Sprintf("The source's disk %s is not here, because it is newer than the move or was deleted here.", d.Name))
	}
	return s
}

// NeedsShutdown returns an error if something is on at the source, and the options do not turn it off.
func (m *Move) NeedsShutdown() error {
	if len(m.last.live) == 0 || m.options.Shutdown || m.isRehearsal() {
		return nil
	}
	return fmt.Errorf("nothing was stopped or copied, because these are still on at the source: %s; give --shutdown", m.last.liveNames())
}

// Decisions describes the plan in lines.
func (m *Move) Decisions() (lines []string) {
	p, saved := m.last, &m.last.Project
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	switch {
	case m.isRehearsal():
		say("The project %s (%s) is copied to %s, with new IDs and only private networks, while the source runs on:", saved.Name, saved.ID, m.nameHere())
	case m.options.NewIDs:
		say("The project %s (%s) moves with new IDs:", saved.Name, saved.ID)
	default:
		say("The project %s (%s) moves with its IDs:", saved.Name, saved.ID)
	}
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
	say("At most %.1f GiB are copied. Each disk passes through a temporary image at the source.", float64(p.bytes())/(1<<30))
	if m.isRehearsal() {
		return append(lines, "The disks of running servers are copied as after a power cut.",
			"Where Nova cannot take live snapshots, such as on LVM, it suspends a server while it saves its local root disk.")
	}
	if estimate := m.estimate(); estimate != "" {
		say("%s", estimate)
	}
	if len(p.Servers) > 0 {
		say("The servers are locked at the source, and stay so.")
	}
	if len(p.live) > 0 {
		say("--shutdown turns these off at the source, and on here: %s.", p.liveNames())
	}
	if len(p.live) > 0 && !m.fromKilonova {
		say("By default, Nova cuts a guest's power after 60 seconds. Shut slow guests down from inside first, and give --start.")
	}
	for _, s := range p.Servers {
		if s.Power != cluster.WantOn {
			say("The server %s stays off. See --start.", s.Spec.Name)
		}
	}
	return lines
}
