package restore

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates the server groups, flavors, images and key pairs that saved servers name. A tool
// such as Terraform would otherwise find them gone, and replace the servers.
//
// Each is created only for a server that names it, and is in no other project's lists.

// ensureGroup creates the server group with an ID if the first site has described it.
func (b *builder) ensureGroup(catalog *cluster.SavedCatalog, id cluster.GroupID) error {
	groups := catalog.ServerGroups
	i := slices.IndexFunc(groups, func(g cluster.ServerGroup) bool { return g.ID == id })
	if _, exists := b.view.ServerGroup(id); exists || i < 0 || id == "" {
		return nil
	}
	g := groups[i]
	g.Project = b.project
	return b.do(&cluster.CreateServerGroup{Group: g})
}

// leaveFullGroup keeps a new copy out of a group with anti-affinity that has no host left for it. A copy that
// shares a host is better than none.
func (b *builder) leaveFullGroup(s *cluster.Scheduling) {
	g, ok := b.view.ServerGroup(s.Group)
	if !ok || g.Policy != cluster.AntiAffinity {
		return
	}
	var room int64
	for n := range b.view.Nodes() {
		if !n.Witness && n.Lost == nil {
			room += max(1, g.MaxPerHost)
		}
	}
	for range b.view.GroupMembers(g.ID) {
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
		err := p.ensureGroup(&p.saved.Catalog, id)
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
		p.ensureNamedBy(&p.saved.Catalog, in)
	}
}

// ensureNamedBy creates a server's flavor, image and key pair, and notes what it cannot.
func (b *builder) ensureNamedBy(catalog *cluster.SavedCatalog, in *cluster.Instance) {
	if err := b.ensureFlavor(in.Spec.Flavor); err != nil {
		b.note("The flavor %s was not created, so Terraform may plan to resize its servers. %v", in.Spec.Flavor.Name, err)
	}
	if err := b.ensureImage(catalog, in.Spec.Image); err != nil {
		b.note("The image %s was not created. %v", in.Spec.Image, err)
	}
	for _, saved := range catalog.KeyPairs {
		if saved.KeyPair.Name != in.Spec.KeyName || saved.KeyPair.PublicKey != in.Spec.PublicKey {
			continue
		} else if err := b.addKeyPair(saved); err != nil {
			b.note("The key pair %s was not created. %v", in.Spec.KeyName, err)
		}
	}
}

func sameSize(a, b *cluster.Flavor) bool {
	return a.VCPUs == b.VCPUs && a.MemoryMiB == b.MemoryMiB && a.DiskGiB == b.DiskGiB && a.Ephemeral == b.Ephemeral && a.SwapMiB == b.SwapMiB
}

// ensureFlavor creates a server's flavor for the project alone. It has only the size, because extra specs that one server
// was granted would otherwise be those of any new server.
func (b *builder) ensureFlavor(f cluster.Flavor) error {
	_, custom := cluster.ParseCustomSize(f.ID)
	switch old, exists := b.view.Flavor(f.ID); {
	case custom || exists && old.OpenTo(b.project):
		return nil
	case !exists:
		f.Revision, f.Private, f.Disabled, f.Access, f.GrownFrom, f.ExtraSpecs = 0, true, false, nil, cluster.GuestSize{}, nil
	case sameSize(old, &f) && len(old.ExtraSpecs) == 0: // The standby of another project may have created it.
		f = *old
	default:
		return cluster.Errorf(cluster.Conflict, "This cluster has a private flavor with its ID. Give the project access to that.")
	}
	f.Access = append(slices.Clone(f.Access), b.project)
	return b.do(&cluster.PutFlavor{Flavor: f})
}

// ensureImage creates an image without data. One that the project only used may serve other standbys too, so
// it has no owner, and only an administrator can upload its data. It is hidden, because its name may be in use.
func (b *builder) ensureImage(catalog *cluster.SavedCatalog, id cluster.ImageID) error {
	images := catalog.Images
	i := slices.IndexFunc(images, func(saved cluster.SavedImage) bool { return saved.ID == id })
	if _, exists := b.view.Image(id); exists || i < 0 {
		return nil
	}
	saved := images[i]
	properties := maps.Clone(saved.Properties)
	maps.DeleteFunc(properties, func(key, _ string) bool { return strings.HasPrefix(key, "os_glance_") })
	img := cluster.Image{ID: id, Name: saved.Name, Status: cluster.ImageQueued, Format: saved.Format, Visibility: cluster.Community, Hidden: true}
	if saved.Own {
		img.Owner, img.Visibility, img.Hidden, img.Tags, img.Properties = b.project, cluster.Private, false, saved.Tags, properties
	}
	err := b.do(&cluster.PutImage{Image: img})
	if err == nil {
		b.note("The image %s has its ID here, but no data. Upload that before you rebuild a server.", cmp.Or(saved.Name, string(id)))
	}
	return err
}

// addKeyPair gives a key pair to the user with the saved name. A key pair is valid in all projects
// of its user, so the first site may add one only for a user who has no other rights here.
func (b *builder) addKeyPair(saved cluster.SavedKeyPair) error {
	k := saved.KeyPair
	user, ok := b.view.UserNamed(saved.UserName)
	if !ok || len(b.view.RolesAt(user.ID, cluster.Place{Project: b.project})) == 0 {
		return cluster.Errorf(cluster.Conflict, "Give the user %.64s a role in the project, and repeat the command.", saved.UserName)
	}
	if _, exists := b.view.KeyPair(user.ID, k.Name); exists {
		return nil
	} else if b.hasOtherRights(user.ID) {
		return cluster.Errorf(cluster.Conflict, "The user %s has rights beyond the project, and must import it.", user.Name)
	}
	k.User = user.ID
	return b.do(&cluster.CreateKeyPair{KeyPair: k, Project: b.project})
}

func (b *builder) hasOtherRights(user cluster.UserID) bool {
	for project := range b.view.Projects() {
		for _, role := range b.view.RolesAt(user, cluster.Place{Project: project.ID}) {
			if project.ID != b.project || role.Name == cluster.RoleAdmin {
				return true
			}
		}
	}
	return false
}
