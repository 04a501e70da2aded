// Package purge plans the deletion of a project with all that it has.
//
// A plan is the requests that a user would send, so every guard of the APIs applies to them. It
// follows from a view alone, and an interrupted purge therefore continues with a new plan.
//
// What a remaining server needs stays with it. Plan is pure.
package purge

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// An Item is one object of the project.
type Item struct {
	Type, ID, Name string // Type is as in events.

	Stays    string    // why the purge leaves it, or ""
	Requests []Request // that delete it; none if it stays, or is being deleted already
}

// A Request is one call of an API.
type Request struct {
	Method, Path string
	Body         any
}

type object = map[string]any

func remove(path string, args ...any) Request {
	return Request{Method: http.MethodDelete, Path: fmt.Sprintf(path, args...)}
}

// Options say what happens to servers.
type Options struct {
	RecycleBin bool // a deleted server of the project goes there
	Force      bool // servers are erased, also those in the recycle bin
}

type planner struct {
	Options
	view    *cluster.View
	project cluster.ProjectID
	items   []Item

	needed map[string]string // why an object stays, by its ID
}

// Plan returns the objects of a project in the order of their deletion. An item can be deleted once
// those of all earlier types are gone. The project is the last item.
func Plan(view *cluster.View, project *cluster.Project, o Options) []Item {
	p := &planner{Options: o, view: view, project: project.ID, needed: map[string]string{}}
	p.servers()
	p.keepImagesOfOthers()
	p.keepNetworkingOfOthers()
	p.images()
	p.volumes()
	p.networking()
	p.backups()
	for _, item := range p.items {
		if item.Stays != "" {
			p.keep(string(project.ID), "some of its objects stay")
		}
	}
	p.add("project", string(project.ID), project.Name, false, remove("/identity/v3/projects/%s", project.ID))
	return p.items
}

// IDs returns those of the items that a plan deletes.
func IDs(plan []Item) []string {
	ids := []string{}
	for _, item := range plan {
		if item.Stays == "" {
			ids = append(ids, item.ID)
		}
	}
	return ids
}

// Beyond returns the items that a plan would delete although they are not among the agreed IDs.
// No part of such a plan is safe, because an agreed deletion may take one of them along.
func Beyond(plan []Item, agreed []string) (extra []Item) {
	isAgreed := map[string]bool{}
	for _, id := range agreed {
		isAgreed[id] = true
	}
	for _, item := range plan {
		if len(item.Requests) > 0 && !isAgreed[item.ID] {
			extra = append(extra, item)
		}
	}
	return extra
}

// keep leaves an object alone. The first reason counts.
func (p *planner) keep(id, reason string) {
	if id != "" {
		p.needed[id] = cmp.Or(p.needed[id], reason)
	}
}

func (p *planner) add(kind, id, name string, deleting bool, requests ...Request) {
	item := Item{Type: kind, ID: id, Name: name}
	if !deleting {
		item.Stays = p.needed[id]
	}
	if !deleting && item.Stays == "" {
		item.Requests = requests
	}
	p.items = append(p.items, item)
}

func (p *planner) servers() {
	for in := range p.view.InstancesOf(p.project, nil) {
		id, deleting := string(in.ID), in.Wanted == cluster.WantDeleted
		request := remove("/compute/v2.1/servers/%s", id)
		switch {
		case deleting:
		case in.Spec.Locked != "":
			p.keep(id, "it is locked")
			p.keepWhatServerNeeds(in, "the locked server "+in.Spec.Name+" needs it")
		case p.Force:
			request = Request{http.MethodPost, request.Path + "/action", object{"forceDelete": nil}}
		case in.InRecycleBin():
			p.keep(id, "it is in the recycle bin until "+in.Mode.Reclaim.Std().UTC().Format(time.RFC3339))
			fallthrough
		case p.RecycleBin:
			p.keepWhatServerNeeds(in, "a server in the recycle bin needs it")
		}
		p.add("server", id, in.Spec.Name, deleting, request)
	}
	for n := range p.view.ServerSnapshots("") {
		if n.Project == p.project {
			p.add("server_snapshot", n.ID, n.Name, false, remove("/cluster/v1/server-snapshots/%s", n.ID))
		}
	}
}

func (p *planner) keepWhatServerNeeds(in *cluster.Instance, reason string) {
	p.keep(string(p.project), reason)
	p.keepImagesOf(in, reason)
	for n := range p.view.ServerSnapshots(in.ID) {
		p.keep(n.ID, reason)
	}
	sources := []string{string(in.ID)}
	for v := range p.view.VolumesOf(in.ID) {
		p.keep(string(v.ID), reason)
		sources = append(sources, string(v.ID))
	}
	for _, source := range sources {
		for b := range p.view.Backups(cluster.BackupQuery{Source: source, Inherited: true}) {
			p.keep(string(b.ID), reason)
		}
	}
	for _, port := range p.view.PortsWithSubports(in) {
		p.keepPort(port, reason)
	}
}

const usedByOthers = "another project uses it"

func (p *planner) keepImagesOfOthers() {
	for image := range p.view.Images() {
		if image.Owner != p.project {
			continue
		}
		for in := range p.view.Instances() {
			if in.Project != p.project {
				p.keepImagesOf(in, usedByOthers)
			}
		}
		return // That pass has covered all of the project's images.
	}
}

func (p *planner) keepImagesOf(in *cluster.Instance, reason string) {
	for _, id := range []cluster.ImageID{in.Spec.Image, in.Spec.Boot.Kernel, in.Spec.Boot.Ramdisk, in.Mode.Shelved} {
		p.keep(string(id), reason)
	}
	for _, image := range slices.Concat(in.Images, cmp.Or(in.Mode.Rescue, &cluster.Rescue{}).Images) {
		p.keep(string(image.Image), reason)
	}
}

func (p *planner) images() {
	for image := range p.view.Images() {
		if image.Owner != p.project {
			continue
		}
		if image.Protected {
			p.keep(string(image.ID), "it is protected")
		}
		p.add("image", string(image.ID), image.Name, false, remove("/image/v2/images/%s?kilonova:explicit=true", image.ID))
	}
}

// keepRelatedVolumes keeps the snapshots that hold the data of a remaining image, and all that a
// deletion of a group or a group snapshot would take along.
func (p *planner) keepRelatedVolumes() {
	for n := range p.view.SnapshotsIn(p.project) {
		if n.For != nil && p.needed[string(n.For.Image)] != "" {
			p.keep(string(n.Volume), "an image that stays needs it")
		}
	}
	for v := range p.view.VolumesIn(p.project) {
		p.keep(string(v.Group), p.needed[string(v.ID)])
	}
	for v := range p.view.VolumesIn(p.project) {
		p.keep(string(v.ID), p.needed[string(v.Group)])
	}
	for n := range p.view.SnapshotsIn(p.project) {
		p.keep(string(n.ID), p.needed[string(n.Volume)])
		p.keep(string(n.GroupSnapshot()), p.needed[string(n.ID)])
	}
}

func (p *planner) volumes() {
	p.keepRelatedVolumes()
	for g := range p.view.GroupSnapshotsIn(p.project, nil) {
		p.add("group_snapshot", string(g.ID), g.Name, g.Remove, remove("/volume/v3/group_snapshots/%s", g.ID))
	}
	for n := range p.view.SnapshotsIn(p.project) {
		p.add("volume_snapshot", string(n.ID), n.Name, n.Status == cluster.SnapshotDeleting, remove("/volume/v3/snapshots/%s", n.ID))
	}
	for g := range p.view.VolumeGroupsIn(p.project, nil) {
		p.add("volume_group", string(g.ID), g.Name, g.Remove,
			Request{http.MethodPost, "/volume/v3/groups/" + string(g.ID) + "/action", object{"delete": object{"delete-volumes": true}}})
	}
	for v := range p.view.VolumesIn(p.project) {
		p.add("volume", string(v.ID), v.Name, v.Status == cluster.VolumeDeleting, remove("/volume/v3/volumes/%s", v.ID))
	}
}

func (p *planner) backups() {
	for b := range p.view.Backups(cluster.BackupQuery{Project: p.project}) { // An incremental one comes before its parent.
		id := string(b.ID)
		if b.Protected() {
			p.keep(id, "it is protected")
		}
		if p.needed[id] != "" {
			p.keep(string(b.Cinder.Parent), "a backup that stays depends on it")
		}
		p.add("backup", id, b.Name, b.Status == cluster.BackupDeleting, remove("/cluster/v1/backups/%s", id))
	}
}
