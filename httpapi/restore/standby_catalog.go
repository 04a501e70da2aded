package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates the server groups, flavors, images and key pairs that a standby's servers name. A tool
// such as Terraform would otherwise find them gone, and replace the servers.
//
// Each is created only for a server that names it, and is in no other project's lists.

// ensureGroup creates the server group with an ID if the first site has described it.
func (p *standbyPass) ensureGroup(id cluster.GroupID) error {
	groups := p.saved.Catalog.ServerGroups
	i := slices.IndexFunc(groups, func(g cluster.ServerGroup) bool { return g.ID == id })
	if _, exists := p.view.ServerGroup(id); exists || i < 0 || id == "" {
		return nil
	}
	g := groups[i]
	g.Project = p.project
	return p.do(&cluster.CreateServerGroup{Group: g})
}

// leaveFullGroup keeps a new copy out of a group with anti-affinity that has no host left for it. A copy that
// shares a host is better than none.
func (p *standbyPass) leaveFullGroup(s *cluster.Scheduling) {
	g, ok := p.view.ServerGroup(s.Group)
	if !ok || g.Policy != cluster.AntiAffinity {
		return
	}
	var room int64
	for n := range p.view.Nodes() {
		if !n.Witness && n.Lost == nil {
			room += max(1, g.MaxPerHost)
		}
	}
	for range p.view.GroupMembers(g.ID) {
		room--
	}
	if room <= 0 {
		s.Group = ""
	}
}

// ensureCatalog creates what the activated servers name, and notes what it cannot.
func (p *standbyPass) ensureCatalog(released []*cluster.StandbyMember) {
	for _, m := range released {
		if m.Saved == nil {
			continue
		}
		id := m.Saved.Server.Spec.Scheduling.Group
		err := p.ensureGroup(id)
		if in, ok := p.view.Instance(cluster.InstanceID(m.ID)); ok && !in.IsStandby() && len(p.saved.Catalog.ServerGroups) > 0 &&
			(err != nil || in.Spec.Scheduling.Group != id) {
			p.note("The server %s is not in its server group, which has too few hosts here or is newer than the copy.", m.Name)
		}
	}
	for _, s := range p.saved.Servers {
		in, ok := p.view.Instance(cluster.InstanceID(s.ID))
		if !ok || in.Project != p.project || in.IsStandby() || in.Takeovers == 0 {
			continue
		}
		if err := p.ensureFlavor(in.Spec.Flavor); err != nil {
			p.note("The flavor %s was not created, so Terraform may plan to resize its servers. %v", in.Spec.Flavor.Name, err)
		}
		if err := p.ensureImage(in.Spec.Image); err != nil {
			p.note("The image %s was not created. %v", in.Spec.Image, err)
		}
		if err := p.ensureKeyPair(in); err != nil {
			p.note("The key pair %s was not created. %v", in.Spec.KeyName, err)
		}
	}
}

// ensureFlavor creates a server's flavor for the project alone. It has only the size, because extra specs that one server
// was granted would otherwise be those of any new server.
func (p *standbyPass) ensureFlavor(f cluster.Flavor) error {
	_, custom := cluster.ParseCustomSize(f.ID)
	switch old, exists := p.view.Flavor(f.ID); {
	case custom || exists && old.OpenTo(p.project):
		return nil
	case !exists:
		f.Revision, f.Private, f.Disabled, f.Access, f.GrownFrom, f.ExtraSpecs = 0, true, false, nil, cluster.GuestSize{}, nil
	case old.VCPUs == f.VCPUs && old.MemoryMiB == f.MemoryMiB && old.DiskGiB == f.DiskGiB && old.Ephemeral == f.Ephemeral &&
		old.SwapMiB == f.SwapMiB && len(old.ExtraSpecs) == 0: // The standby of another project may have created it.
		f = *old
	default:
		return cluster.Errorf(cluster.Conflict, "This cluster has a private flavor with its ID. Give the project access to that.")
	}
	f.Access = append(slices.Clone(f.Access), p.project)
	return p.do(&cluster.PutFlavor{Flavor: f})
}

// ensureImage creates an image without data. One that the project only used may serve other standbys too, so
// it has no owner, and only an administrator can upload its data. It is hidden, because its name may be in use.
func (p *standbyPass) ensureImage(id cluster.ImageID) error {
	images := p.saved.Catalog.Images
	i := slices.IndexFunc(images, func(saved cluster.SavedImage) bool { return saved.ID == id })
	if _, exists := p.view.Image(id); exists || i < 0 {
		return nil
	}
	saved := images[i]
	properties := maps.Clone(saved.Properties)
	maps.DeleteFunc(properties, func(key, _ string) bool { return strings.HasPrefix(key, "os_glance_") })
	img := cluster.Image{ID: id, Name: saved.Name, Status: cluster.ImageQueued, Format: saved.Format, Visibility: cluster.Community, Hidden: true}
	if saved.Own {
		img.Owner, img.Visibility, img.Hidden, img.Tags, img.Properties = p.project, cluster.Private, false, saved.Tags, properties
	}
	err := p.do(&cluster.PutImage{Image: img})
	if err == nil {
		p.note("The image %s has its ID here, but no data. Upload that before you rebuild a server.", cmp.Or(saved.Name, string(id)))
	}
	return err
}

// ensureKeyPair gives a server's key pair to the user with the saved name. A key pair is valid in all projects
// of its user, so the first site may add one only for a user who has no other rights here.
func (p *standbyPass) ensureKeyPair(in *cluster.Instance) error {
	for _, saved := range p.saved.Catalog.KeyPairs {
		k := saved.KeyPair
		if k.Name != in.Spec.KeyName || k.PublicKey != in.Spec.PublicKey {
			continue
		}
		user, ok := p.view.UserNamed(saved.UserName)
		if !ok || len(p.view.RolesAt(user.ID, cluster.Place{Project: p.project})) == 0 {
			return cluster.Errorf(cluster.Conflict, "Give the user %.64s a role in the project, and activate the standby again.", saved.UserName)
		}
		if _, exists := p.view.KeyPair(user.ID, k.Name); exists {
			return nil
		} else if p.hasOtherRights(user.ID) {
			return cluster.Errorf(cluster.Conflict, "The user %s has rights beyond the project, and must import it.", user.Name)
		}
		k.User = user.ID
		return p.do(&cluster.CreateKeyPair{KeyPair: k, Project: p.project})
	}
	return nil
}

func (p *standbyPass) hasOtherRights(user cluster.UserID) bool {
	for project := range p.view.Projects() {
		for _, role := range p.view.RolesAt(user, cluster.Place{Project: project.ID}) {
			if project.ID != p.project || role.Name == cluster.RoleAdmin {
				return true
			}
		}
	}
	return false
}
