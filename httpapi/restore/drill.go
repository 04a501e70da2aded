package restore

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// EndDrill deletes the project of a drill with its servers, volumes and networks. Servers and volumes take
// a moment to go, so it returns how many are left, and must be repeated until that is 0.
func EndDrill(view *cluster.View, commit Commit, project cluster.ProjectID, by cluster.By) (left int, err error) {
	b := &builder{view: view, commit: commit, project: project}
	for in := range view.InstancesOf(project, nil) {
		if left++; in.Wanted != cluster.WantDeleted && err == nil {
			err = b.remove("server", in.Spec.Name, &cluster.DeleteInstance{ID: in.ID, Request: by.Request, User: by.User, Project: by.Project})
		}
	}
	hasServers := left > 0
	for v := range view.VolumesIn(project) {
		if left++; !hasServers && v.Status != cluster.VolumeDeleting && err == nil {
			err = b.remove("volume", v.Name, &cluster.DeleteVolume{ID: v.ID, Force: len(v.Attachments) == 0, Cascade: true})
		}
	}
	if left > 0 || err != nil {
		return left, err
	}
	if err := b.removeNetworking(); err != nil {
		return 0, err
	}
	return 0, b.do(&cluster.DeleteProject{ID: project})
}

// remove is do for the deletion of something that may be gone by now.
func (b *builder) remove(kind, name string, op cluster.Op) error {
	if err := b.do(op); err != nil && cluster.CodeOf(err) != cluster.NotFound {
		return fmt.Errorf("delete %s %s: %w", kind, name, err)
	}
	return nil
}

func (b *builder) removeNetworking() error {
	for lb := range b.view.LoadBalancersOf(b.project) {
		if err := b.remove("load balancer", lb.Name, &cluster.DeleteLoadBalancer{ID: lb.ID, Cascade: true}); err != nil {
			return err
		}
	}
	for r := range b.view.Routers() {
		if r.Project != b.project {
			continue
		}
		var steps []cluster.Op
		if len(r.Routes) > 0 {
			steps = append(steps, &cluster.ChangeRoutes{Router: r.ID, Remove: r.Routes})
		}
		for _, i := range r.Interfaces {
			steps = append(steps, &cluster.RemoveRouterInterface{Router: r.ID, Port: i.Port})
		}
		for _, op := range append(steps, &cluster.DeleteRouter{ID: r.ID}) {
			if err := b.remove("router", r.Name, op); err != nil {
				return err
			}
		}
	}
	for p := range b.view.PortsIn(b.project) {
		if p.Device != "" { // It goes with its network, or keeps that from going.
			continue
		}
		if err := b.remove("port", string(p.ID), &cluster.DeletePort{ID: p.ID}); err != nil {
			return err
		}
	}
	for n := range b.view.Networks() {
		if n.Project != b.project {
			continue
		}
		if err := b.remove("network", n.Name, &cluster.DeleteNetwork{ID: n.ID}); err != nil {
			return err
		}
	}
	return nil
}
