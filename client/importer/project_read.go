package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
)

// This file reads the servers, volumes, images and quotas of a project in another cloud. It changes nothing there.

// sourceProject is one reading of the project.
type sourceProject struct {
	clusterapi.SourceProject
	disks           map[string]sourceDisk // by volume ID
	imageBytes      int64
	live            map[string]string     // by ID, the names of the servers that run and the routers that answer
	locks           map[string]sourceLock // by server ID
	notes, refusals []string
}

func sameDisk(a, b sourceDisk) bool { return a.version() == b.version() }

func (p *sourceProject) liveNames() string {
	return strings.Join(slices.Sorted(maps.Values(p.live)), ", ")
}

func (p *sourceProject) bytes() int64 {
	sum := p.imageBytes
	for _, d := range p.disks {
		sum += d.Bytes
	}
	return sum
}

func (p *sourceProject) lose(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.notes, text) {
		p.notes = append(p.notes, text)
	}
}

// refuse names a resource that can be left behind.
func (p *sourceProject) refuse(kind, name, id, why string) {
	p.refusals = append(p.refusals, fmt.Sprintf("The %s %s %s. To leave it behind, give --skip %s.", kind, cmp.Or(name, id), why, id))
}

// projectReader makes a sourceProject.
type projectReader struct {
	*sourceProject
	move   *Move
	source *sourceCloud
	id     string

	networks map[string]*cluster.Network
	groups   map[string]string // the IDs of security groups and address groups in the description, by those at the source
	versions map[string]string // by server ID; see lastStart
	volumes  map[string]volumes.Volume
	ports    map[string]bool // those that move
	skipped  map[string]bool
}

func (m *Move) read(ctx context.Context) (*sourceProject, error) {
	p := &sourceProject{disks: map[string]sourceDisk{}, live: map[string]string{}, locks: map[string]sourceLock{}}
	p.Project = cluster.SavedProject{ID: cluster.ProjectID(m.project.ID), Name: m.project.Name, Description: m.project.Description}
	r := &projectReader{
		sourceProject: p, move: m, source: m.source, id: m.project.ID, networks: map[string]*cluster.Network{},
		versions: map[string]string{}, volumes: map[string]volumes.Volume{}, ports: map[string]bool{}, skipped: map[string]bool{},
		groups: map[string]string{},
	}
	for _, step := range []func(context.Context) error{
		r.readQuotas, r.readGroups, r.readNetworks, r.readRouters, r.noteOtherRouters, r.readImages, r.listVolumes,
		r.readServerGroups, r.readServers, r.readVolumes, r.readBalancers, r.readPorts, r.readFloatingIPs, r.noteUnusedMappings,
	} {
		if err := step(ctx); err != nil {
			return nil, fmt.Errorf("read the source: %w", err)
		}
	}
	if len(p.Servers) > 0 && m.project.ID == m.source.ProjectID() && !m.isRehearsal() {
		p.refusals = append(p.refusals, "Members can lift a lock that was set from their own project. Log in to another project of the source, with the role admin.")
	}
	for _, id := range m.options.Skip {
		if !r.skipped[id] {
			return nil, wrongOption("--skip %s is not the ID of a server, volume, image, router or load balancer of the project", id)
		}
	}
	p.lose("These do not move: users, roles, passwords, application credentials, secrets, snapshots and backups of volumes, " +
		"the project's domain, parent and tags, the availability zones of volumes, the quotas of single users, " +
		"key pairs that no server names, sharing with other projects, and whatever other services hold, such as DNS zones.")
	return p, nil
}

// skips reports whether the operator leaves a resource behind.
func (r *projectReader) skips(kind, name, id string) bool {
	if slices.Contains(r.move.options.Skip, id) {
		r.skipped[id] = true
		r.lose("The %s %s is left behind.", kind, cmp.Or(name, id))
	}
	return r.skipped[id]
}

// lacks reports whether the source's catalog has no such service.
func (r *projectReader) lacks(of client.Service, name string) bool {
	_, err := of.Client()
	_, absent := errors.AsType[*gophercloud.ErrEndpointNotFound](err)
	if absent {
		r.lose("The source has no %s service.", name)
	}
	return absent
}

func (r *projectReader) everywhere() url.Values {
	return url.Values{"all_tenants": {"1"}, "project_id": {r.id}}
}

// octaviaQuotas has the limits that Octavia spells in two ways.
var octaviaQuotas = map[cluster.QuotaName]cluster.QuotaName{"load_balancer": cluster.QuotaLoadBalancers, "health_monitor": cluster.QuotaHealthMonitors}

func (r *projectReader) readQuotas(ctx context.Context) error {
	r.Project.Limits, r.OtherLimits = map[cluster.QuotaName]int64{}, map[string]int64{}
	for _, q := range []struct {
		of              client.Service
		name, path, key string
	}{
		{r.source.Compute(), "compute", "os-quota-sets/", "quota_set"}, {r.source.Network(), "network", "quotas/", "quota"},
		{r.source.Volume(), "volume", "os-quota-sets/", "quota_set"}, {r.source.LoadBalancing(), "load balancer", "lbaas/quotas/", "quota"},
	} {
		var limits map[cluster.QuotaName]any
		if r.lacks(q.of, q.name) {
			continue
		} else if err := q.of.Get(ctx, q.path+r.id, q.key, &limits); err != nil {
			return client.Doing("read the "+q.name+" quota", err)
		}
		for name, value := range limits {
			name = cmp.Or(octaviaQuotas[name], name)
			n, isNumber := value.(float64)
			if _, hasDefault := cluster.DefaultQuota[name]; isNumber && hasDefault {
				r.Project.Limits[name] = int64(n)
			} else if isNumber && n >= 0 {
				r.OtherLimits[string(name)] = int64(n)
			}
		}
	}
	return nil
}

func (g *glanceImage) record() cluster.Image {
	return cluster.Image{
		ID: cluster.ImageID(g.ID), Name: g.Name, Visibility: g.Visibility, Protected: g.Protected, Hidden: g.Hidden, Properties: g.properties,
		Tags: slices.Sorted(slices.Values(g.Tags)), Format: cluster.ImageFormat{Disk: g.Disk, Container: g.Container, MinDiskGiB: g.MinDisk, MinRAMMiB: g.MinRAM},
	}
}

func (r *projectReader) readImages(ctx context.Context) error {
	found := map[string]glanceImage{}
	for _, filter := range []string{"", "os_hidden=true", "visibility=community", "os_hidden=true&visibility=community"} {
		query, _ := url.ParseQuery(filter)
		query.Set("owner", r.id)
		all, err := readList[glanceImage](ctx, r.source.Image(), "images", "images", query)
		if err != nil {
			return err
		}
		for _, img := range all {
			found[img.ID] = img
		}
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		switch img := found[id]; {
		case img.Owner != r.id || strings.HasPrefix(img.Name, temporaryImagePrefix) || r.skips("image", img.Name, id):
		case img.Status != "active" || img.Size == 0:
			r.lose("The image %s is left behind, because it is not active or has no data.", cmp.Or(img.Name, id))
		default:
			r.Images, r.imageBytes = append(r.Images, img.record()), r.imageBytes+img.Size
		}
	}
	return nil
}

func (r *projectReader) listVolumes(ctx context.Context) error {
	if r.lacks(r.source.Volume(), "volume") {
		return nil
	}
	all, err := readList[volumes.Volume](ctx, r.source.Volume(), "volumes/detail", "volumes", r.everywhere())
	for _, v := range all {
		if v.TenantID == r.id && !strings.HasPrefix(v.Name, r.move.temporaryPrefix()) && !r.skips("volume", v.Name, v.ID) {
			r.volumes[v.ID] = v
		}
	}
	return err
}

func (r *projectReader) readServerGroups(ctx context.Context) error {
	all, err := serverGroups(ctx, r.source.Compute(), "all_projects=true&")
	for _, g := range all {
		if most, _ := g.Rules.MaxPerHost.Int64(); g.Project == r.id {
			r.Project.Catalog.ServerGroups = append(r.Project.Catalog.ServerGroups, cluster.ServerGroup{
				ID: cluster.GroupID(g.ID), Name: g.Name, User: cluster.UserID(g.User), Policy: cluster.GroupPolicy(g.policy()), MaxPerHost: most,
			})
		}
	}
	return err
}

func (r *projectReader) readServers(ctx context.Context) error {
	// Later microversions do not give a flavor's ID.
	all, err := readList[servers.Server](ctx, r.source.Compute().At("2.46"), "servers/detail", "servers", r.everywhere())
	slices.SortFunc(all, func(a, b servers.Server) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	for _, listed := range all {
		if err == nil && listed.TenantID == r.id && !r.skips("server", listed.Name, listed.ID) {
			flavor, _ := listed.Flavor["id"].(string)
			err = client.Doing("server "+terminal.OneLine(listed.Name), r.addServer(ctx, listed.ID, flavor))
		}
	}
	return err
}

func (r *projectReader) addServer(ctx context.Context, id, flavor string) error {
	const withAttachmentFlags = "2.79"
	s, err := r.source.readServer(ctx, id, withAttachmentFlags)
	if err != nil {
		return err
	}
	r.versions[id] = s.started
	from, d := &s.server, &s.details
	switch r.locks[id] = d.lock(); {
	case from.Status != "ACTIVE" && from.Status != "SHUTOFF":
		r.refuse("server", from.Name, id, "is "+from.Status+", and must be running or stopped")
	case s.size("ephemeral") > 0:
		r.refuse("server", from.Name, id, "has an ephemeral disk, which OpenStack does not give out")
	case from.Status == "ACTIVE" || isStarting(from.TaskState):
		r.live[id] = "server " + from.Name
	}
	server := clusterapi.SourceServer{SavedServer: cluster.SavedServer{
		ID: cluster.InstanceID(id), User: cluster.UserID(from.UserID), Power: cluster.WantOff, Spec: s.spec(flavor),
	}}
	if r.live[id] != "" || r.locks[id].ran || r.move.wasOn[id] || r.move.options.Start {
		server.Power = cluster.WantOn
	}
	if server.Spec.Locked != "" {
		r.lose("Only an administrator can unlock the server %s here.", from.Name)
	}
	if s.size("swap") > 0 {
		r.lose("The server %s gets a new, empty swap disk.", from.Name)
	}
	err = cmp.Or(r.addKeyPair(ctx, s.key, &server), r.addDisks(ctx, s, &server), r.addPorts(ctx, s, &server))
	r.Servers = append(r.Servers, server)
	return err
}

func (s *sourceServer) spec(flavor string) cluster.Spec {
	from, d := &s.server, &s.details
	spec := cluster.Spec{
		Name: from.Name, Description: d.Description, Hostname: d.Hostname, KeyName: from.KeyName, UserData: d.UserData, Metadata: from.Metadata,
		Access: [2]string{from.AccessIPv4, from.AccessIPv6}, DiskConfig: d.DiskConfig, Scheduling: cluster.Scheduling{Zone: from.AvailabilityZone},
		Boot:   cluster.BootSource{Kernel: cluster.ImageID(d.Kernel), Ramdisk: cluster.ImageID(d.Ramdisk), ConfigDrv: strings.EqualFold(d.ConfigDrive, "true")},
		Flavor: cluster.Flavor{ID: cluster.FlavorID(flavor), VCPUs: s.size("vcpus"), MemoryMiB: s.size("ram"), DiskGiB: s.size("disk"), SwapMiB: s.size("swap")},
	}
	spec.Flavor.Name, _ = from.Flavor["original_name"].(string)
	spec.Flavor.ExtraSpecs, spec.Flavor.RxTxFactor = map[string]string{}, 1
	specs, _ := from.Flavor["extra_specs"].(map[string]any)
	for key, value := range specs {
		spec.Flavor.ExtraSpecs[key] = fmt.Sprint(value)
	}
	if from.Tags != nil {
		spec.Tags = slices.Sorted(slices.Values(*from.Tags))
	}
	if from.ServerGroups != nil && len(*from.ServerGroups) > 0 {
		spec.Scheduling.Group = cluster.GroupID((*from.ServerGroups)[0])
	}
	if l := d.lock(); l.own {
		spec.Locked, spec.LockReason = "admin", l.reason // A server does not show whose lock it has.
	}
	return spec
}

func (r *projectReader) addKeyPair(ctx context.Context, key *cluster.KeyPair, s *clusterapi.SourceServer) error {
	if s.Spec.KeyName == "" {
		return nil
	}
	if key == nil {
		r.lose("The key pair %s of server %s no longer exists at the source.", s.Spec.KeyName, s.Spec.Name)
		return nil
	}
	var user struct{ Name string }
	if err := r.source.Identity().Get(ctx, "users/"+string(s.User), "user", &user); err != nil && !client.IsMissing(err) {
		return err
	}
	s.Spec.PublicKey = key.PublicKey
	if saved, all := (cluster.SavedKeyPair{KeyPair: *key, UserName: user.Name}), &r.Project.Catalog.KeyPairs; !slices.Contains(*all, saved) {
		*all = append(*all, saved)
	}
	return nil
}

// addDisks gives a server its volumes, the root first. A local root disk becomes a volume that stands for the flavor's.
func (r *projectReader) addDisks(ctx context.Context, s *sourceServer, server *clusterapi.SourceServer) (err error) {
	from, all, image := &s.server, s.attachments, s.imageID()
	switch {
	case s.rootIsVolume:
	case image == "":
		r.refuse("server", from.Name, from.ID, "has a root disk whose place the source does not tell")
		return nil
	case s.size("disk") == 0:
		flavor, _ := from.Flavor["original_name"].(string)
		r.refuse("server", from.Name, from.ID,
			fmt.Sprintf("has the flavor %q, whose disk size is 0. Resize it at the source to a flavor with a disk", flavor))
		return nil
	default:
		id, err := r.addRootVolume(ctx, s, image)
		if err != nil {
			return err
		}
		all = slices.Insert(all, 0, novaAttachment{VolumeID: id, Delete: true})
	}
	for i, a := range all {
		if r.skipped[a.VolumeID] && i > 0 {
			continue
		}
		server.Volumes = append(server.Volumes, cluster.NewVolume{
			Existing: cluster.VolumeID(a.VolumeID), Attachment: cluster.Attachment{Tag: a.Tag, DeleteOnTermination: a.Delete, FlavorRoot: i == 0 && image != ""},
		})
		if d := r.disks[a.VolumeID]; i > 0 && !r.skipped[a.VolumeID] {
			d.beside = all[0].VolumeID
			r.disks[a.VolumeID] = d
		}
	}
	if v, ok := r.volumes[all[0].VolumeID]; ok {
		v.VolumeImageMetadata = r.planHardware(from.Name, v.VolumeImageMetadata, false)
		r.volumes[v.ID] = v
		_, err = r.usedImage(ctx, v.VolumeImageMetadata["image_id"])
	}
	return err
}

// usedImage reads an image that a server names, and describes it unless it moves. It is nil if it was deleted.
func (r *projectReader) usedImage(ctx context.Context, id string) (*cluster.Image, error) {
	if id == "" {
		return nil, nil
	}
	found, err := r.source.readImage(ctx, id)
	if found == nil {
		return nil, err
	}
	img, all := found.record(), &r.Project.Catalog.Images
	known := slices.ContainsFunc(*all, func(known cluster.SavedImage) bool { return known.ID == img.ID })
	if !known && found.Owner != r.id && !r.move.isRehearsal() { // A rehearsal must leave the ID to the owner's move.
		*all = append(*all, cluster.SavedImage{ID: img.ID, Name: img.Name, Format: img.Format})
	}
	return &img, nil
}

func (r *projectReader) addRootVolume(ctx context.Context, s *sourceServer, image string) (id string, err error) {
	img, err := r.usedImage(ctx, image)
	if err != nil {
		return "", err
	} else if img == nil {
		img = &cluster.Image{ID: cluster.ImageID(image)}
	}
	id, gib := derivedID("root disk of", s.server.ID), s.size("disk")
	metadata, stored := cluster.VolumeImageMetadata(img), s.bootProperties()
	if stored != nil {
		metadata = withHardware(metadata, stored)
	} else {
		r.SnapshotRoots = append(r.SnapshotRoots, cluster.VolumeID(id))
	}
	r.Volumes = append(r.Volumes, cluster.SavedVolume{
		ID: cluster.VolumeID(id), Name: s.server.Name, SizeGiB: gib, Traits: cluster.VolumeTraits{Bootable: true},
		ImageMetadata: r.planHardware(s.server.Name, metadata, stored == nil),
	})
	r.disks[id] = s.rootDisk()
	r.lose("Each local root disk becomes a volume, for which the quota grows.")
	for name, more := range map[cluster.QuotaName]int64{cluster.QuotaVolumes: 1, cluster.QuotaGigabytes: gib} {
		if limit, ok := r.Project.Limits[name]; ok && limit >= 0 {
			r.Project.Limits[name] += more
		}
	}
	return id, nil
}

func (r *projectReader) readVolumes(context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(r.volumes)) {
		v, starts := r.volumes[id], map[string]string{}
		for _, a := range v.Attachments {
			starts[a.ServerID] = r.versions[a.ServerID]
		}
		switch {
		case v.Encrypted:
			r.refuse("volume", v.Name, id, "is encrypted")
		case !slices.Contains([]string{"available", "in-use", "uploading"}, v.Status):
			r.refuse("volume", v.Name, id, "has the status "+v.Status)
		case slices.ContainsFunc(v.Attachments, func(a volumes.Attachment) bool { _, moves := r.versions[a.ServerID]; return !moves }):
			r.refuse("volume", v.Name, id, "is attached to a server that does not move")
		}
		if readOnly, _ := strconv.ParseBool(v.Metadata["readonly"]); readOnly {
			r.lose("The volume %s becomes writable.", cmp.Or(v.Name, id))
		}
		maps.DeleteFunc(v.Metadata, func(key, _ string) bool { return key == "readonly" || key == "attached_mode" }) // Cinder's own
		r.Volumes = append(r.Volumes, cluster.SavedVolume{
			ID: cluster.VolumeID(id), Name: v.Name, Description: v.Description, SizeGiB: int64(v.Size), Type: cluster.SavedReference{Name: v.VolumeType},
			Traits: cluster.VolumeTraits{Bootable: v.Bootable == "true", Multiattach: v.Multiattach}, Metadata: v.Metadata, ImageMetadata: v.VolumeImageMetadata,
			Origin: cluster.VolumeOrigin{Snapshot: cluster.SnapshotID(v.SnapshotID), Volume: cluster.VolumeID(v.SourceVolID)},
		})
		d := volumeDisk(v, fmt.Sprint(starts))
		d.beside = r.disks[id].beside
		r.disks[id] = d
	}
	return nil
}
