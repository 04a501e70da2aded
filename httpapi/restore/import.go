package restore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// This file builds a project of another OpenStack cloud under its own IDs, with a standby's rights.

// SourceProject is what a client has read of a project in another cloud. Nothing in it is trusted.
type SourceProject struct {
	// Its Ports leave out those of Servers. Only Networks of the type VXLAN are created. Its Catalog has
	// the images of other projects.
	Project cluster.SavedProject `json:"project"`

	Servers  []SourceServer                              `json:"servers"`
	Volumes  []cluster.SavedVolume                       `json:"volumes"`
	Images   []cluster.Image                             `json:"images"`
	Gateways map[cluster.RouterID][]cluster.SavedAddress `json:"gateways"`

	// OtherLimits has the quotas without a default in cluster.DefaultQuota, by their names in OpenStack's API.
	OtherLimits map[string]int64 `json:"other_limits,omitempty"`

	// SnapshotRoots are the root volumes whose image metadata the client replaces when it copies them.
	SnapshotRoots []cluster.VolumeID `json:"snapshot_roots,omitempty"`
}

// SourceServer is a server whose disks are all volumes. The first is the one that it boots from.
type SourceServer struct {
	cluster.SavedServer
	Volumes []cluster.NewVolume `json:"volumes"`
}

// ImportStep is how far a request takes an import. Each step includes those before it, and can be repeated.
type ImportStep int

// The steps of an import.
const (
	ImportPrepare  ImportStep = iota + 1 // all that neither runs nor answers on an external network; volumes and images are empty
	ImportStart                          // servers, load balancers, gateways, and the targets of floating IPs
	ImportComplete                       // the quota; after that, only key pairs are added
)

// ImportProgress returns the last step that an import into a project has begun, or 0.
func ImportProgress(view *cluster.View, id cluster.ProjectID) ImportStep {
	if p, ok := view.Project(id); ok {
		return ImportStep(p.ImportStep())
	}
	return 0
}

// ImportRequest asks for a step of an import.
type ImportRequest struct {
	Source     *SourceProject
	Step       ImportStep
	As         string // the project's name here; empty keeps it
	VolumeType string // of all volumes; empty: the one with the source's name, or the default
	Mapping    cluster.NetworkMapping
	By         cluster.By

	AcceptOpenBalancers bool // of providers that this cluster refuses
	DryRun              bool // the commands go to a fork, so volumes and images need no data
}

type projectImport struct {
	*projectRestore
	asked    *ImportRequest
	source   *SourceProject
	refusals []string
}

// Import takes a step of an import. It returns what differs from the source, and what cannot be created.
func Import(view *cluster.View, commit Commit, req *ImportRequest) (notes, refusals []string) {
	saved := req.Source.Project
	r := &projectRestore{saved: &saved, ports: map[cluster.PortID]cluster.PortID{}, networks: req.Mapping.Networks, defaults: defaultGroups(view)}
	r.builder = builder{view: view, commit: commit, project: saved.ID, seed: string(saved.ID), keepsIDs: true, limited: true}
	r.external, _ = view.Network(req.Mapping.External)
	r.gateways = map[cluster.RouterID][]cluster.SavedAddress{}
	maps.Copy(r.gateways, req.Source.Gateways)
	r.origin, r.attached = "at the source", map[cluster.PortID]bool{}
	x := &projectImport{projectRestore: r, asked: req, source: req.Source}
	steps := []func() error{x.check, x.prepare, x.start, x.complete}[:req.Step+1]
	if ImportProgress(view, saved.ID) == ImportComplete {
		steps = []func() error{x.check, x.addKeyPairs}
	}
	for _, step := range steps {
		err := step()
		for _, item := range x.failed {
			x.refuse(item.Kind, item.Name, item.Err)
		}
		if err != nil && !errors.Is(err, errStillOpen) {
			x.refusals = append(x.refusals, err.Error())
		}
		if len(x.refusals) > 0 {
			break
		}
	}
	return x.notes, x.refusals
}

// refuse records why a resource cannot be created, unless err is nil.
func (x *projectImport) refuse(kind, name string, err error) {
	if err != nil {
		x.refusals = append(x.refusals, fmt.Sprintf("The %s %.255s cannot be created. %v", kind, name, err))
	}
}

// check refuses a description whose parts do not agree. It then completes it, and keeps mapped networks from being created.
func (x *projectImport) check() error {
	saved := x.saved
	saved.Servers, saved.Volumes, saved.Outliving = nil, nil, nil
	all := *saved
	for _, s := range x.source.Servers {
		all.Servers, all.Ports = append(all.Servers, cluster.SavedReference{ID: string(s.ID)}), slices.Concat(all.Ports, s.Ports)
	}
	for _, v := range x.source.Volumes {
		all.Volumes = append(all.Volumes, cluster.SavedReference{ID: string(v.ID)})
	}
	text, err := cluster.EncodeSavedProject(&all)
	if err == nil {
		_, err = cluster.DecodeSavedProject(text)
	}
	if err != nil {
		return fmt.Errorf("The source's answers do not agree with each other: %w", err) //lint:ignore ST1005 It is shown to users.
	}
	saved.Complete, saved.Omitted, saved.Networks = true, nil, slices.Clone(saved.Networks)
	for _, s := range x.source.Servers {
		saved.Ports = slices.Concat(saved.Ports, slices.DeleteFunc(slices.Clone(s.Ports), func(p cluster.SavedPort) bool { return p.AutoDelete }))
	}
	saved.LoadBalancers, saved.Balancers = nil, slices.Clone(saved.Balancers)
	for i, b := range saved.Balancers {
		x.checkProvider(&saved.Balancers[i].Balancer)
		saved.LoadBalancers = append(saved.LoadBalancers, cluster.SavedReference{ID: string(b.Balancer.ID)})
	}
	for i, n := range saved.Networks {
		if _, ok := x.mapped(cluster.SavedReference{ID: string(n.ID), Name: n.Name}); ok {
			saved.Networks[i] = &cluster.Network{ID: n.ID, Name: n.Name}
		}
	}
	return nil
}

// checkProvider refuses a load balancer whose provider the API would refuse, unless the request accepts the change.
func (x *projectImport) checkProvider(b *cluster.LoadBalancer) {
	const effect = "Its members see the load balancer's address in place of the client's, so their security groups no longer restrict its clients, and must admit that address."
	switch name := cmp.Or(b.Name, string(b.ID)); {
	case b.Provider == "" || slices.Contains(osapi.BalancerProviders, b.Provider):
	case x.asked.AcceptOpenBalancers:
		x.note("The load balancer %s loses the provider %.64s. %s", name, b.Provider, effect)
		b.Provider = osapi.BalancerProviders[0]
	default:
		x.refuse("load balancer", name, bad("It would lose the provider %.64s. %s To accept that, give --accept-open-balancers.", b.Provider, effect))
	}
}

// mark records that a step has begun, and creates the project for the first. That has no limits until the last.
func (x *projectImport) mark(step ImportStep) error {
	p, exists := x.view.Project(x.project)
	name := cmp.Or(x.asked.As, x.saved.Name)
	switch progress := ImportProgress(x.view, x.project); {
	case exists && progress == 0:
		return cluster.Errorf(cluster.Conflict, "This cluster's project %.64q has the ID of the source's, and no import has created it.", p.Name)
	case exists && progress < step:
		next := *p
		next.Tags = append(slices.DeleteFunc(slices.Clone(p.Tags), func(tag string) bool { return tag == cluster.ImportTags[progress] }), cluster.ImportTags[step])
		return x.do(&cluster.PutProject{Project: next})
	}
	if !exists && projectNameTaken(x.view, name) {
		return cluster.Errorf(cluster.Conflict, "This cluster has another project named %.64q. Give this one another name", name).
			WithHint(" (--as).")
	}
	return x.ensureProject(cluster.Project{ID: x.project, Name: name, Description: x.saved.Description, Tags: []string{cluster.ImportTags[step]}}, noLimits())
}

func (x *projectImport) prepare() error {
	if err := x.mark(ImportPrepare); err != nil {
		return err
	}
	if err := x.prepareNetworking(); err != nil {
		return err
	}
	for _, g := range x.saved.Catalog.ServerGroups {
		err := x.ensureGroup(&x.saved.Catalog, g.ID)
		if here, ok := x.view.ServerGroup(g.ID); ok && here.Project != x.project {
			err = errIDTaken
		}
		x.refuse("server group", g.Name, err)
	}
	for _, img := range x.source.Images {
		x.refuse("image", cmp.Or(img.Name, string(img.ID)), x.ensureOwnImage(img))
	}
	for i, v := range x.source.Volumes {
		x.refuse("volume", cmp.Or(v.Name, string(v.ID)), x.ensureEmptyVolume(&x.source.Volumes[i]))
	}
	if x.isOnlyPrepared() {
		x.dropDeleted()
	}
	return nil
}

// isOnlyPrepared reports whether the project has not started here, so that the source still decides everything.
func (x *projectImport) isOnlyPrepared() bool {
	return ImportProgress(x.view, x.project) == ImportPrepare
}

var errIDTaken = cluster.Errorf(cluster.Conflict, "Something else in this cluster has its ID.")

// prepareNetworking makes the project equal to its description without what would answer on an external network.
func (x *projectImport) prepareNetworking() error {
	whole, silent := x.saved, *x.saved
	silent.Routers, silent.FloatingIPs, silent.Balancers, silent.LoadBalancers, silent.Trunks = nil, nil, nil, nil, nil
	for _, saved := range whole.Routers {
		router := *saved.Router
		router.Gateway, router.Routes = cluster.RouterGateway{}, nil
		silent.Routers = append(silent.Routers, cluster.SavedRouter{Router: &router, Addresses: saved.Addresses})
	}
	for _, saved := range whole.FloatingIPs {
		f := *saved
		f.Target, f.Forwardings = "", nil
		silent.FloatingIPs = append(silent.FloatingIPs, &f)
	}
	x.saved = &silent
	if x.isOnlyPrepared() {
		x.scope = removesResources
	}
	err := x.equalize(func() bool { return true })
	if x.saved = whole; err != nil {
		return err
	}
	for _, was := range whole.Networks {
		if n, ok := x.view.Network(was.ID); ok && was.Type == cluster.NetworkVXLAN && n.MTU < was.MTU {
			x.note("The network %s gets the MTU %d in place of %d, which does not fit this cluster's tunnels. Change it in guests that do not use DHCP.",
				cmp.Or(was.Name, string(was.ID)), n.MTU, was.MTU)
		}
	}
	x.checkIDs()
	return nil
}

// checkIDs refuses what has got another ID, because another project has its own.
func (x *projectImport) checkIDs() {
	check := func(kind, id string, kept bool) {
		if !kept {
			x.refuse(kind, id, errIDTaken)
		}
	}
	for _, s := range x.saved.Subnets {
		subnet, ok := x.view.Subnet(s.ID)
		check("subnet", string(s.ID), !ok || subnet.Project == x.project && subnet.Network == s.Network)
	}
	for _, n := range x.saved.Networks {
		id, _ := x.networkID(n.ID)
		check("network", string(n.ID), id == n.ID || n.Type != cluster.NetworkVXLAN)
	}
	for _, g := range x.saved.Groups {
		id, _ := x.groupID(g.ID)
		if g.ID == cluster.DefaultSecurityGroupID(x.project) {
			check("security group", g.Name, id == cmp.Or(x.saved.DefaultGroup, g.ID))
		} else {
			check("security group", string(g.ID), id == g.ID)
		}
	}
	for _, saved := range x.saved.Routers {
		router, ok := x.view.Router(saved.Router.ID)
		check("router", string(saved.Router.ID), ok && router.Project == x.project)
	}
	for _, saved := range x.saved.FloatingIPs {
		f, ok := x.view.FloatingIP(saved.ID)
		check("floating IP", string(saved.ID), !ok || f.Project == x.project)
	}
	for _, saved := range slices.Sorted(maps.Keys(x.ports)) {
		check("port", string(saved), x.ports[saved] == saved)
	}
}

func (x *projectImport) ensureOwnImage(saved cluster.Image) error {
	here, exists := x.view.Image(saved.ID)
	if exists && here.Owner != x.project {
		return errIDTaken
	} else if exists && !x.isOnlyPrepared() {
		return nil
	}
	img := cluster.Image{
		ID: saved.ID, Owner: x.project, Name: saved.Name, Status: cluster.ImageQueued, Visibility: cluster.Private, Format: saved.Format,
		Protected: saved.Protected, Hidden: saved.Hidden, Tags: saved.Tags, Properties: maps.Clone(saved.Properties),
	}
	maps.DeleteFunc(img.Properties, func(key, _ string) bool { return strings.HasPrefix(key, "os_glance_") })
	if saved.Visibility == cluster.Shared {
		img.Visibility = cluster.Shared
	} else if saved.Visibility != cluster.Private {
		x.note("The image %s becomes private. It was %s.", saved.Name, saved.Visibility)
	}
	if exists {
		return x.changeImage(here, img)
	}
	return x.do(&cluster.PutImage{Image: img})
}

func (x *projectImport) ensureEmptyVolume(saved *cluster.SavedVolume) error {
	if here, exists := x.view.Volume(saved.ID); exists && here.Project == x.project {
		if x.isOnlyPrepared() {
			return x.changeVolume(here, saved)
		}
		return nil
	} else if x.view.IDIsTaken(string(saved.ID)) {
		return errIDTaken
	}
	planner := &Planner{View: x.view, Project: x.project, By: x.asked.By, Admin: true, standby: true}
	v, err := planner.Volume(saved, x.asked.VolumeType)
	if err != nil {
		return err
	}
	t, _ := x.view.VolumeType(v.Type)
	if t.Encrypted() {
		return cluster.Errorf(cluster.Invalid, "An import cannot write to the encrypted type %s. Give another", t.Name).
			WithHint(" (--volume-type).")
	} else if saved.Type.Name != "" && saved.Type.Name != t.Name {
		x.note("Volumes of the type %s get the type %s. Terraform replaces a volume whose volume_type it finds changed.", saved.Type.Name, t.Name)
	}
	v.ID = saved.ID
	return x.do(&cluster.CreateVolume{Volume: *v, Origin: saved.Origin})
}

// checkData refuses to go on while a volume or an image lacks its data.
func (x *projectImport) checkData() error {
	for _, saved := range x.source.Volumes {
		if v, ok := x.view.Volume(saved.ID); !ok || v.Import == nil || !v.Import.Done {
			return cluster.Errorf(cluster.Conflict, "The volume %s has not been copied.", saved.ID)
		}
	}
	for _, saved := range x.source.Images {
		if img, ok := x.view.Image(saved.ID); !ok || img.Data == nil {
			return cluster.Errorf(cluster.Conflict, "The image %s has not been copied.", saved.ID)
		}
	}
	return nil
}

func (x *projectImport) complete() error {
	quota := cluster.Quota{Project: x.project}
	if present, ok := x.view.Quota(x.project); ok {
		quota = *present
	}
	quota.Limits = maps.Clone(x.saved.Limits)
	maps.DeleteFunc(quota.Limits, func(name cluster.QuotaName, _ int64) bool {
		_, known := cluster.DefaultQuota[name]
		return !known
	})
	quota.Limits = x.withOtherLimits(quota.Limits)
	if err := x.do(&cluster.PutQuota{Quota: quota}); err != nil {
		return err
	}
	return cmp.Or(x.addKeyPairs(), x.mark(ImportComplete))
}

// withOtherLimits adds the source's quotas that have no default, and notes those that this cluster does not have.
func (x *projectImport) withOtherLimits(limits map[cluster.QuotaName]int64) map[cluster.QuotaName]int64 {
	known, all := map[string]cluster.QuotaName{}, map[cluster.QuotaName]int64{}
	for _, name := range []cluster.QuotaName{cluster.QuotaListeners, cluster.QuotaPools, cluster.QuotaMembers, cluster.QuotaHealthMonitors} {
		known[string(name)] = name
	}
	for _, t := range x.view.VolumeTypes() {
		for _, name := range []cluster.QuotaName{cluster.QuotaVolumes, cluster.QuotaGigabytes, cluster.QuotaSnapshots} {
			known[string(name)+"_"+t.Name] = name.For(t)
		}
	}
	maps.Copy(all, limits)
	for _, name := range slices.Sorted(maps.Keys(x.source.OtherLimits)) {
		if here, ok := known[name]; ok {
			all[here] = x.source.OtherLimits[name]
		} else {
			x.note("The quota %.64s of %d does not move, because this cluster has no such limit.", name, x.source.OtherLimits[name])
		}
	}
	return all
}

func (x *projectImport) addKeyPairs() error {
	for _, saved := range x.saved.Catalog.KeyPairs {
		if err := x.addKeyPair(saved); err != nil {
			x.note("The key pair %s is not created. %v", saved.KeyPair.Name, err)
		}
	}
	return nil
}
