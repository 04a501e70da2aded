package node

import (
	"context"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/imports"
	"github.com/kilonova/kilonova/node/restores"
	"github.com/kilonova/kilonova/node/roll"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/node/snapshots"
	"github.com/kilonova/kilonova/node/volumes"
)

// pointCommitted is the failpoint at which the leader has committed a command, and has not yet told its proposer.
const pointCommitted = "propose/committed"

// Points lists all failpoints of this package.
func Points() []string {
	return slices.Concat([]string{pointCommitted}, volumes.Points(), snapshots.Points(), restores.Points(), imports.Points(), roll.Points(),
		setaside.Points())
}

// committed comes by the place behind a commit. Its error is what a leader that loses its power leaves whoever proposed with.
func committed(ctx context.Context, view *cluster.View, r cluster.Result) error {
	if !failpoint.Armed() {
		return nil
	}
	if err := failpoint.Hit(withinResult(ctx, view, r), pointCommitted); err != nil {
		return cluster.Errorf(cluster.Unavailable, "the response was lost: %v", err)
	}
	return nil
}

// withinResult gives the places their scopes: what a command changed, by its IDs and, where it is an instance, its name.
func withinResult(ctx context.Context, view *cluster.View, r cluster.Result) context.Context {
	scopes := r.IDs
	for _, id := range r.IDs {
		if in, ok := view.Instance(cluster.InstanceID(id)); ok {
			scopes = append(scopes[:len(scopes):len(scopes)], in.Spec.Name)
		}
	}
	return failpoint.Within(ctx, scopes...)
}
