package clusterapi

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// recoverableVolume finds the volume of a request about its copies.
func (s *server) recoverableVolume(r *http.Request) (*cluster.View, *cluster.Volume, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, nil, err
	}
	v, ok := view.Volume(cluster.VolumeID(chi.URLParam(r, "volume")))
	if !ok {
		return nil, nil, cluster.Errorf(cluster.NotFound, "Volume %.64s could not be found.", chi.URLParam(r, "volume"))
	}
	return view, v, nil
}

func (s *server) listVolumeCopies(r *http.Request) (any, error) {
	view, v, err := s.recoverableVolume(r)
	if err != nil {
		return nil, err
	}
	out, now := s.newCopyList(view), time.Now().UTC().Truncate(time.Second)
	describe := func(id string, node cluster.NodeID, old cluster.Time) DiskCopy {
		c := DiskCopy{ID: id, State: "current", ConsistentAt: &now}
		if n, ok := view.Node(node); ok && !n.ReachesBackend(v.Backend()) {
			c.State, c.Note = unavailableCopy, "the node cannot use the pool "+v.Backend().Name()
		}
		if old != 0 {
			c.State, c.ConsistentAt = "outdated", new(old.Std())
		}
		return c
	}
	primary := describe(primaryCopy, v.File.Node, v.File.Old)
	if v.Lost() {
		primary.State, primary.Note, primary.ConsistentAt = "damaged", v.Fault, nil
	}
	out.add(v.File.Node, primary)
	out.add(v.File.Copy.Node, describe(replicaCopy, v.File.Copy.Node, v.File.Copy.Old))
	for _, c := range slices.Backward(slices.Collect(view.SetAsideOf(string(v.ID)))) {
		id := strconv.FormatUint(c.ID, 10)
		out.add(c.Copy.Node, setAsideCopy(view, c, id, string(v.ID)))
		switch r := c.Recovery; {
		case r.Volume == v.ID && r.Place != 0:
			out.Recovering = id
		case r.Volume == v.ID && r.Failed >= v.Times.Updated:
			out.Fault = r.Fault
		}
	}
	out.describeProblem(primary, v.Status == cluster.VolumeError)
	return out.DiskCopies, nil
}

func (s *server) recoverVolume(r *http.Request) (any, error) {
	req, err := rest.DecodeStrict[ServerRecovery](r)
	if err != nil {
		return nil, err
	}
	op := &cluster.RecoverVolume{ID: cluster.VolumeID(chi.URLParam(r, "volume"))}
	if req.Copy == primaryCopy {
		_, err = rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) { return acceptOwnFile(view, op.ID) })
		return nil, err
	}
	if req.Copy != replicaCopy {
		if op.Copy, err = strconv.ParseUint(req.Copy, 10, 64); err != nil || op.Copy == 0 {
			return nil, cluster.Errorf(cluster.Invalid, "The copy %.40q is not primary, replica or the number of a copy that is set aside.", req.Copy)
		}
	}
	_, err = rest.Change(r, s.Backend, op)
	return nil, err
}

// acceptOwnFile lets a volume continue with a file that its node has reported as lost, such as an outdated one.
func acceptOwnFile(view *cluster.View, id cluster.VolumeID) (cluster.Op, error) {
	v, ok := view.Volume(id)
	switch {
	case !ok:
		return nil, cluster.Errorf(cluster.NotFound, "Volume %.64s could not be found.", id)
	case !v.Lost():
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s already uses its own file, which is not known to be lost.", id)
	case v.Status != cluster.VolumeInUse && v.Status != cluster.VolumeAvailable && v.Status != cluster.VolumeError:
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s is %s. Try again when that has ended.", id, v.Status)
	case len(v.Attachments) > 0:
		return &cluster.UpdateVolume{ID: id, Revision: v.Revision, Status: cluster.VolumeInUse}, nil
	}
	return &cluster.UpdateVolume{ID: id, Revision: v.Revision, Status: cluster.VolumeAvailable}, nil
}

func (s *server) discardVolumeCopy(r *http.Request) (any, error) {
	view, v, err := s.recoverableVolume(r)
	if err != nil {
		return nil, err
	}
	for c := range view.SetAsideOf(string(v.ID)) {
		if strconv.FormatUint(c.ID, 10) == chi.URLParam(r, "copy") {
			_, err = rest.Change(r, s.Backend, &cluster.DropSetAsideCopy{Node: c.Copy.Node, ID: c.ID})
			return nil, err
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "Volume %s has no copy %.40q that is set aside.", v.ID, chi.URLParam(r, "copy"))
}
