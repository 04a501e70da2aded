package restore

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/guestid"
)

// This file creates what runs or answers of an imported project, once its source is silent.

func (x *projectImport) start() error {
	if err := x.checkData(); err != nil && !x.asked.DryRun {
		return err
	}
	if err := x.mark(ImportStart); err != nil {
		return err
	}
	for _, saved := range x.saved.Routers {
		if router, ok := x.view.Router(saved.Router.ID); ok && router.Down && saved.Router.Down {
			x.note("The router %s is disabled, as at the source.", cmp.Or(router.Name, string(router.ID)))
		}
	}
	x.scope = removesParts
	return x.equalize(func() bool {
		for i, s := range x.source.Servers {
			x.refuse("server", s.Spec.Name, x.ensureImportedServer(&x.source.Servers[i]))
		}
		for _, saved := range x.saved.Balancers {
			b, err := &saved.Balancer, x.ensureBalancer(saved)
			if id, _ := x.balancerID(b.ID); err == nil && (id != b.ID || x.ports[b.Port] != b.Port) {
				err = errIDTaken
			}
			x.refuse("load balancer", cmp.Or(b.Name, string(b.ID)), err)
		}
		return len(x.refusals) == 0
	})
}

// IsBootProperty reports whether an image property shapes a guest.
func IsBootProperty(key string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return slices.ContainsFunc([]string{"hw_", "os_", "img_", "trait:"}, hasPrefix) || key == "architecture" || key == "vm_mode"
}

// withoutHostSpecs drops the extra specs or image properties that select hosts of the source.
func (x *projectImport) withoutHostSpecs(of string, specs map[string]string) map[string]string {
	kept := maps.Clone(specs)
	for _, key := range slices.Sorted(maps.Keys(specs)) {
		scope, _, scoped := strings.Cut(key, ":")
		unscoped := !scoped && !IsBootProperty(key) && key != "hide_hypervisor_id"
		if unscoped || scope == "aggregate_instance_extra_specs" || scope == "capabilities" || strings.HasPrefix(scope, "trait") {
			x.note("The %s loses %.255s, which selects hosts of the source.", of, key)
			delete(kept, key)
		}
	}
	return kept
}

// BootProperties returns the image properties that shape a guest, among what a volume remembers of its image.
func BootProperties(metadata map[string]string) map[string]string {
	out := map[string]string{}
	for k, v := range metadata {
		if IsBootProperty(k) {
			out[k] = v
		}
	}
	return cluster.CanonicalProperties(out)
}

// bootSource returns how a server boots from its first volume, as for a new server.
func (x *projectImport) bootSource(s *SourceServer, root *cluster.Volume) (b cluster.BootSource, err error) {
	b = cluster.BootSource{Volume: true, ConfigDrv: s.Spec.Boot.ConfigDrv, Hardware: x.view.NewHardwareVersion()}
	b.Kernel, b.Ramdisk = s.Spec.Boot.Kernel, s.Spec.Boot.Ramdisk
	for _, id := range []cluster.ImageID{b.Kernel, b.Ramdisk} {
		img, ok := x.view.Image(id)
		if id != "" && (!ok || img.Owner != x.project && (img.Visibility != cluster.Public || img.Data == nil)) {
			return b, bad("It boots with the kernel or ramdisk %.64s. Create a public image with that ID first.", id)
		}
	}
	if b.Properties, err = x.view.WithArchitecture(x.withoutHostSpecs("server "+s.Spec.Name, BootProperties(root.ImageMetadata))); err != nil {
		return b, err
	}
	if b.Layout, err = cluster.NewDiskLayout(b.Properties); err != nil {
		return b, err
	}
	x.view.AddWindowsDrives(b.Layout, b.Properties)
	return b, cmp.Or(cluster.CheckImageProperties(b.Properties), guestid.Check(b.Properties))
}

// importedFlavor returns this cluster's flavor if it has the ID or name and the size of a server's, and else creates that.
func (x *projectImport) importedFlavor(f cluster.Flavor) (cluster.Flavor, error) {
	here, exists := x.view.Flavor(f.ID)
	for other := range x.view.Flavors() {
		if !exists && other.Name == f.Name && other.OpenTo(x.project) && sameSize(other, &f) { // No second flavor can have the name.
			x.note("The servers of the flavor %s get this cluster's flavor of that name, which has another ID.", f.Name)
			here, exists = other, true
		}
	}
	created := exists && here.ID == f.ID && here.Private && len(here.ExtraSpecs) == 0 // as by ensureFlavor, for an earlier server
	if exists && here.OpenTo(x.project) && sameSize(here, &f) && !created {
		if !maps.Equal(here.ExtraSpecs, f.ExtraSpecs) {
			x.note("The servers of the flavor %s get the extra specs that it has in this cluster.", f.Name)
		}
		return *here.Clone(), nil
	} else if exists && here.OpenTo(x.project) && !sameSize(here, &f) {
		x.note("The servers of the flavor %s keep their size, although this cluster's flavor with its ID has another.", f.Name)
	}
	if err := x.ensureFlavor(f); err != nil {
		x.note("The flavor %s is not created, so Terraform may plan to resize its servers. %v", f.Name, err)
	}
	f.ExtraSpecs = x.withoutHostSpecs("flavor "+f.Name, f.ExtraSpecs)
	_, err := cluster.ReadTuning(f.ExtraSpecs)
	return f, err
}

func (x *projectImport) ensureImportedServer(s *SourceServer) (err error) {
	if in, exists := x.view.Instance(s.ID); exists && in.Project == x.project && in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 {
		for _, id := range in.Ports {
			x.ports[id] = id
		}
		return nil
	} else if x.view.IDIsTaken(string(s.ID)) {
		return errIDTaken
	}
	var volumes []cluster.NewVolume
	for i, nv := range s.Volumes {
		if v, ok := x.view.Volume(nv.Existing); !ok || v.Project != x.project {
			return bad("Its volume %.64s is not part of the import.", nv.Existing)
		} else if v.Importing() {
			x.note("The server %s cannot be checked again while its volumes are being copied.", s.Spec.Name)
			return nil
		}
		a := (&cluster.SavedVolume{Attachment: &nv.Attachment}).NewAttachment(cluster.AttachmentID(rest.NewUUID()))
		a.Boot, a.FlavorRoot, a.Replaces = i == 0, i == 0 && a.FlavorRoot, ""
		volumes = append(volumes, cluster.NewVolume{Existing: nv.Existing, Attachment: a})
	}
	if len(volumes) == 0 {
		return bad("It has no disk.")
	}
	root, _ := x.view.Volume(volumes[0].Existing)
	op, err := x.planServer(s, root)
	if err != nil {
		return err
	}
	op.Items[0].Volumes = volumes
	err = x.do(op)
	if _, noHost := errors.AsType[*dryrun.NoHostError](err); noHost && len(op.Spec.Flavor.ExtraSpecs) > 0 {
		return bad("%v To drop its flavor's extra specs, first create a flavor here with the name %s and the same size.", err, op.Spec.Flavor.Name)
	} else if err != nil {
		return err
	}
	for _, p := range s.Ports {
		x.ports[p.ID] = p.ID
		x.noteAddresses("server "+s.Spec.Name, p.ID, p)
	}
	if err := x.ensureImage(&x.saved.Catalog, cluster.ImageID(root.ImageMetadata["image_id"])); err != nil {
		x.note("The image of server %s is not created. %v", s.Spec.Name, err)
	}
	return nil
}

// planServer has the planner of restores decide what a member may give the server.
func (x *projectImport) planServer(s *SourceServer, root *cluster.Volume) (_ *cluster.CreateInstances, err error) {
	saved := s.SavedServer
	spec := &saved.Spec
	spec.Image, spec.AdminPass, spec.Files = "", "", nil
	if spec.Boot, err = x.bootSource(s, root); err != nil {
		return nil, err
	}
	if spec.Flavor, err = x.importedFlavor(spec.Flavor); err != nil {
		return nil, err
	}
	backup := withPorts(&cluster.Backup{Project: x.project, Saved: &cluster.BackupContents{Server: &saved}}, x.remap)
	planner := &Planner{View: x.view, Backup: backup, Project: x.project, By: x.asked.By, limits: x.projectRestore}
	planned, err := planner.ToNewServer(ServerChanges{})
	if err = cmp.Or(err, cluster.ServerKeys.Check(nil, spec.Metadata)); err != nil {
		return nil, err
	}
	if len(planner.dropped) > 0 {
		x.note("The server %s does not keep %s.", spec.Name, strings.Join(planner.dropped, " and "))
	}
	op := &cluster.CreateInstances{
		Request: x.asked.By.Request, Project: x.project, User: cmp.Or(s.User, x.asked.By.User), Spec: planned.Spec, Stopped: s.Power != cluster.WantOn,
	}
	op.Spec.Hostname = cmp.Or(spec.Hostname, osapi.Hostname(spec.Name, "", s.ID))
	op.Spec.Access, op.Spec.Locked, op.Spec.LockReason = spec.Access, spec.Locked, spec.LockReason
	op.Spec.Boot.Firmware, op.Spec.Scheduling.OverheadMiB = x.view.ChooseFirmware(&op.Spec), x.view.Settings().GuestOverheadMiB
	if x.leaveFullGroup(&op.Spec.Scheduling); op.Spec.Scheduling.Group != spec.Scheduling.Group {
		x.note("The server %s is not in its server group, which has too few hosts here.", spec.Name)
	}
	if zone := spec.Scheduling.Zone; zone != "" && op.Spec.Scheduling.Zone == "" {
		x.note("This cluster has no availability zone %s. Terraform replaces a server whose availability_zone it finds changed.", zone)
	}
	for i, port := range planned.Server.Ports {
		if !s.Ports[i].AutoDelete {
			planned.Server.Ports[i] = cluster.NewPort{Existing: s.Ports[i].ID}
		} else if port.New != nil {
			port.New.ID, port.New.DNSName = s.Ports[i].ID, s.Ports[i].DNSName
		}
	}
	op.Items = []cluster.NewInstance{{ID: s.ID, Name: spec.Name, Hostname: op.Spec.Hostname, Ports: planned.Server.Ports}}
	return op, nil
}
