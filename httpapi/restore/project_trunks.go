package restore

import (
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file gives a project its saved trunks. Their subports are among the saved ports.

func (r *projectRestore) trunkID(saved cluster.TrunkID) (cluster.TrunkID, bool) {
	return idOf(&r.builder, saved, r.view.Trunk, func(x *cluster.Trunk) cluster.ProjectID { return x.Project })
}

func (r *projectRestore) subportsOf(saved *cluster.Trunk) (all []cluster.Subport) {
	for _, sub := range saved.Subports {
		all = append(all, cluster.Subport{Port: r.portFor(sub.Port), VLAN: sub.VLAN})
	}
	return all
}

// putTrunk is change for a trunk, whose lock would refuse other subports.
func (r *projectRestore) putTrunk(it resource, next cluster.Trunk) {
	if x, _ := r.view.Trunk(next.ID); x.Locked && !slices.Equal(x.Subports, next.Subports) {
		open := *x
		open.Locked = false
		change(r, it, (*cluster.View).Trunk, &open, &cluster.PutTrunk{Trunk: open})
	}
	if x, _ := r.view.Trunk(next.ID); !x.Locked || slices.Equal(x.Subports, next.Subports) {
		next.Revision = x.Revision
		change(r, it, (*cluster.View).Trunk, &next, &cluster.PutTrunk{Trunk: next})
	}
}

// changeTrunks removes the trunks and subports that the description lacks.
func (r *projectRestore) changeTrunks(here []*cluster.Trunk) {
	all := byID(r.saved.Trunks, func(x *cluster.Trunk) (cluster.TrunkID, bool) { return r.trunkID(x.ID) })
	for _, x := range here {
		it, saved, next := named("trunk", x.Name, x.ID), all[x.ID], *x
		switch {
		case saved != nil:
			wanted := r.subportsOf(saved)
			next.Subports = slices.DeleteFunc(slices.Clone(x.Subports), func(sub cluster.Subport) bool {
				return !slices.Contains(wanted, sub) && r.removes(it, fmt.Sprint("the VLAN ", sub.VLAN))
			})
			r.putTrunk(it, next)
		case r.keeps(it):
		case !r.saved.Complete: // Version 0.7.0 restores no trunk.
			r.note("The trunk %s stays, because it may never have existed %s.", it.name, r.origin)
		default:
			next.Locked = false
			r.putTrunk(it, next)
			r.drop(it, &cluster.DeleteTrunk{ID: x.ID})
		}
	}
}

func (r *projectRestore) ensureTrunk(saved *cluster.Trunk) {
	id, exists := r.trunkID(saved.ID)
	it, next := named("trunk", saved.Name, id), *saved
	next.ID, next.Project, next.Revision, next.Parent, next.Subports = id, r.project, 0, r.portFor(saved.Parent), r.subportsOf(saved)
	switch x, _ := r.view.Trunk(id); {
	case r.lacksPort(next.Parent) || slices.ContainsFunc(next.Subports, func(sub cluster.Subport) bool { return r.lacksPort(sub.Port) }):
		if !r.waits {
			r.fail(it.kind, it.name, bad("The project lacks one of its ports."))
		}
	case exists:
		missing := slices.DeleteFunc(next.Subports, func(sub cluster.Subport) bool { return slices.Contains(x.Subports, sub) })
		next.Subports = slices.Concat(x.Subports, missing)
		r.putTrunk(it, next)
	default:
		r.fail(it.kind, it.name, r.do(&cluster.PutTrunk{Trunk: next}))
	}
}

func (r *projectRestore) lacksPort(id cluster.PortID) bool {
	port, ok := r.view.Port(id)
	return !ok || port.Project != r.project
}
