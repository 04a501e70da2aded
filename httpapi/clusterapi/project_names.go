package clusterapi

import (
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// findProject finds a project that the caller sees, in any domain, by its ID, its name or a short ID.
func (c *call) findProject(text string) (cluster.ProjectID, error) {
	if p, ok := c.view.Project(cluster.ProjectID(text)); ok && c.sees(p.ID) {
		return p.ID, nil
	}
	var visible []*Ref
	for p := range c.view.Projects() {
		if c.sees(p.ID) {
			visible = append(visible, &Ref{ID: string(p.ID), Name: p.Name})
		}
	}
	return pickProject(text, visible)
}

// findPastProject is findProject for an administrator's look at the past. If no project is found, it
// looks among the deleted ones of the events, and among others, which may be nil.
func (c *call) findPastProject(text string, others iter.Seq[Ref]) (cluster.ProjectID, error) {
	if id, err := c.findProject(text); cluster.CodeOf(err) != cluster.NotFound {
		return id, err
	}
	gone := map[string]*Ref{}
	add := func(p Ref) bool {
		if _, exists := c.view.Project(cluster.ProjectID(p.ID)); !exists && p.ID != "" && (gone[p.ID] == nil || gone[p.ID].Name == "") {
			gone[p.ID] = &p
		}
		return true
	}
	for e := range c.view.EventsBefore("", math.MaxUint64) {
		add(Ref{ID: string(e.Project), Name: e.ProjectName})
	}
	if others != nil {
		others(add)
	}
	return pickProject(text, slices.SortedFunc(maps.Values(gone), func(a, b *Ref) int { return strings.Compare(a.ID, b.ID) }))
}

// pickProject returns the one project that a text stands for. An ID comes before a name, and a name
// before a short ID.
func pickProject(text string, all []*Ref) (cluster.ProjectID, error) {
	id := func(p *Ref) string { return p.ID }
	if slices.ContainsFunc(all, func(p *Ref) bool { return p.ID == text }) {
		return cluster.ProjectID(text), nil
	}
	found := usertext.Named(slices.Values(all), text, func(p *Ref) string { return p.Name })
	if len(found) == 0 {
		found = withShortID(text, slices.Values(all), id)
	}
	p, err := only("Project", text, found, id)
	if err != nil {
		return "", err
	}
	return cluster.ProjectID(p.ID), nil
}

// isOwnProject reports whether a text stands for the project of the caller's token.
func (c *call) isOwnProject(text string) bool {
	id, err := c.findProject(text)
	return err == nil && id == c.project
}
