package clusterapi

import (
	"net/http"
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
	out := DiskCopies{Copies: []DiskCopy{}}
	list := copyList{view: view, members: s.Members.Members(), owner: string(v.ID), latest: time.Now().UTC().Truncate(time.Second)}
	all := view.Copies(v)
	for _, c := range all {
		if c.SetAside == nil {
			out.add(list.render(c, 0))
			continue
		}
		one := list.render(c, c.SetAside.ID)
		out.add(one)
		switch r := c.SetAside.Recovery; {
		case r.Volume == v.ID && r.Place != 0:
			out.Recovering = one.ID
		case r.Volume == v.ID && r.Failed >= v.Times.Updated:
			out.Fault = view.ReplaceHosts(r.Fault, "")
		}
	}
	if out.describeProblem(view, all[0], v.Status == cluster.VolumeError); out.Problem != "" {
		if b := view.LatestBackupOf(v); b != nil {
			out.Backup = new(diskBackup(v, b))
		}
	}
	return out, nil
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
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Volume %.64s could not be found.", id)
	}
	switch file := view.Primary(v); {
	case file.Condition != cluster.CopyLost && file.Condition != cluster.CopyOutdated && file.Suspect():
		return nil, cluster.Errorf(cluster.Conflict, "Choose a copy of all disks of its server, with `kilonova server recover %s`.", v.Attachments[0].Instance)
	case v.File.SizeGiB == 0:
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s has no file of its own.", id)
	case !file.Wrong():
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
