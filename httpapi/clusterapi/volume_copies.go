package clusterapi

import (
	"strconv"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// recoverableVolume finds the volume of a request about its copies.
func (c *call) recoverableVolume() (*cluster.Volume, error) {
	v, ok := c.view.Volume(cluster.VolumeID(chi.URLParam(c.r, "volume")))
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Volume %.64s could not be found.", chi.URLParam(c.r, "volume"))
	}
	return v, nil
}

var ListVolumeCopies = route("GET /volumes/{volume}/copies", forAdmins, classRead, (*call).listVolumeCopies,
	spec{summary: "List the copies of a volume"})

func (c *call) listVolumeCopies() (DiskCopies, error) {
	v, err := c.recoverableVolume()
	if err != nil {
		return DiskCopies{}, err
	}
	out := DiskCopies{Copies: []DiskCopy{}}
	list := copyList{view: c.view, members: c.Members.Members(), owner: string(v.ID), latest: time.Now().UTC().Truncate(time.Second)}
	all := c.view.Copies(v)
	for _, held := range all {
		if held.SetAside == nil {
			out.add(list.render(held, 0))
			continue
		}
		one := list.render(held, held.SetAside.ID)
		out.add(one)
		switch recovery := held.SetAside.Recovery; {
		case recovery.Volume == v.ID && recovery.Place != 0:
			out.Recovering = one.ID
		case recovery.Volume == v.ID && recovery.Failed >= v.Times.Updated:
			out.Fault = c.view.ReplaceHosts(recovery.Fault, "")
		}
	}
	out.describeProblem(c.view, all[0], v.Status == cluster.VolumeError)
	if out.Problem != "" {
		if b := c.view.LatestBackupOf(v); b != nil {
			out.Backup = new(diskBackup(v, b))
		}
	}
	return out, nil
}

var RecoverVolume = bodyAction("POST /volumes/{volume}/recover", forAdmins, classWrite, (*call).recoverVolume,
	spec{noBarrier: true, summary: "Give a volume the content of one of its copies"})

func (c *call) recoverVolume(req ServerRecovery) (err error) {
	op := &cluster.RecoverVolume{ID: cluster.VolumeID(chi.URLParam(c.r, "volume"))}
	if req.Copy == primaryCopy {
		_, err = rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) { return acceptOwnFile(view, op.ID) })
		return err
	}
	if req.Copy != replicaCopy {
		if op.Copy, err = strconv.ParseUint(req.Copy, 10, 64); err != nil || op.Copy == 0 {
			return cluster.Errorf(cluster.Invalid, "The copy %.40q is not primary, replica or the number of a copy that is set aside.", req.Copy)
		}
	}
	_, err = rest.Change(c.r, c.Backend, op)
	return err
}

// acceptOwnFile lets a volume continue with a file that its node has reported as lost, such as an outdated one.
func acceptOwnFile(view *cluster.View, id cluster.VolumeID) (cluster.Op, error) {
	v, ok := view.Volume(id)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Volume %.64s could not be found.", id)
	}
	switch file := view.Primary(v); {
	case file.Condition != cluster.CopyLost && file.Condition != cluster.CopyOutdated && file.Suspect():
		return nil, cluster.Errorf(cluster.Conflict, "Choose a copy of all disks of its server").
			WithHint(", with `kilonova server recover %s`.", v.Attachments[0].Instance).
			WithRemedy(cluster.RemedyRecoverServer, string(v.Attachments[0].Instance))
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

var DiscardVolumeCopy = action("DELETE /volumes/{volume}/copies/{copy}", forAdmins, classWrite, (*call).discardVolumeCopy,
	spec{summary: "Delete a copy of a volume that is set aside"})

func (c *call) discardVolumeCopy() error {
	v, err := c.recoverableVolume()
	if err != nil {
		return err
	}
	for aside := range c.view.SetAsideOf(string(v.ID)) {
		if strconv.FormatUint(aside.ID, 10) == chi.URLParam(c.r, "copy") {
			_, err = rest.Change(c.r, c.Backend, &cluster.DropSetAsideCopy{Node: aside.Copy.Node, ID: aside.ID})
			return err
		}
	}
	return cluster.Errorf(cluster.NotFound, "Volume %s has no copy %.40q that is set aside.", v.ID, chi.URLParam(c.r, "copy"))
}
