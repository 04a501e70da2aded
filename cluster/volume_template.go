package cluster

import (
	"maps"
	"strings"
)

// ServerTemplate makes an image stand for a whole server. The image has the root disk or, if that is
// a volume, the mapping of all volumes. A ServerTemplate never changes, so copies of an image share it.
type ServerTemplate struct {
	Description string            `json:"description,omitempty"`
	Flavor      Flavor            `json:"flavor"`
	Boot        BootSource        `json:"boot"`               // without its properties, which the image has
	Metadata    map[string]string `json:"metadata,omitempty"` // only Kilonova's own keys
	Ports       []SavedPort       `json:"ports,omitempty"`    // without their addresses
	Volumes     []MappedDisk      `json:"volumes,omitempty"`  // beside a root disk that is no volume
	Firmware    FirmwareState     `json:"firmware,omitzero"`  // without the TPM, which identifies one machine
}

// CreateTemplate saves a server as an image with a ServerTemplate, and takes a snapshot of each of its
// volumes. The fields are those of BeginCapture and CaptureVolumes, and so is the result.
type CreateTemplate struct {
	ID          InstanceID      `json:"id"`
	By          By              `json:"by"`
	Operation   OperationID     `json:"operation"`
	Image       Image           `json:"image"`
	Snapshots   []NamedSnapshot `json:"snapshots,omitempty"`
	Description string          `json:"description,omitempty"`
}

// Kind implements Op.
func (*CreateTemplate) Kind() Kind { return 860 }

func (o *CreateTemplate) servers(*View) []InstanceID { return []InstanceID{o.ID} }

// TemplateVolumes returns the volumes that a server gets from a template, including a root volume.
func (i *Image) TemplateVolumes() []MappedDisk {
	if !i.Template.Boot.Volume {
		return i.Template.Volumes
	}
	all, _ := i.MappedDisks()
	return all
}

func (s volumeState) createTemplate(o *CreateTemplate) ([]string, *Error) {
	in, err := s.instance().permitted(o.ID, captures[OpSnapshot])
	if err = firstOf(err, checkName("The template's name", o.Image.Name), checkText("The template's description", o.Description)); err != nil {
		return nil, err
	}
	for other := range values(&s.t.images) {
		if other.Template != nil && other.Owner == in.Project && other.Name == o.Image.Name {
			return nil, Errorf(Conflict, "The project already has a template named %q.", other.Name)
		}
	}
	img := o.Image
	img.Template = s.describeTemplate(in, o.Description)
	volumes := &CaptureVolumes{ID: o.ID, By: o.By, What: OpSnapshot, Image: img, Snapshots: o.Snapshots, Together: true}
	if in.Spec.Boot.Volume {
		return s.captureVolumes(volumes)
	}
	if img.Template.Volumes, err = s.snapshotDataVolumes(in, volumes); err != nil {
		return nil, err
	}
	return s.instance().beginCapture(&BeginCapture{ID: o.ID, By: o.By, Operation: o.Operation, What: OpSnapshot, Image: img})
}

// snapshotDataVolumes takes the snapshots of a server that has its own root disk. That disk is saved
// at another time than they are, so the guest must be off.
func (s volumeState) snapshotDataVolumes(in *Instance, o *CaptureVolumes) ([]MappedDisk, *Error) {
	if err := s.checkAllNamed(in, o.Snapshots); err != nil || len(o.Snapshots) == 0 {
		return nil, err
	}
	if !in.isOff() {
		return nil, Errorf(Conflict, "Stop server %s first: its root disk and its volumes cannot be saved at one point in time while it runs.", in.ID)
	}
	made, err := s.snapshotAll(in, o)
	return s.mapping(in, made), err
}

func (s volumeState) describeTemplate(in *Instance, description string) *ServerTemplate {
	saved := s.t.describeSavedServer(in)
	t := &ServerTemplate{Description: description, Flavor: saved.Spec.Flavor, Boot: saved.Spec.Boot, Metadata: maps.Clone(in.Spec.Metadata)}
	t.Boot.Properties, t.Boot.Moved = nil, nil
	if maps.DeleteFunc(t.Metadata, func(key, _ string) bool { return !strings.HasPrefix(key, "kilonova:") }); len(t.Metadata) == 0 {
		t.Metadata = nil
	}
	for _, p := range saved.Ports {
		p.Addresses, p.FloatingIPs, p.Observed, p.DNSName, p.Description, p.Tags = nil, nil, nil, "", "", nil
		t.Ports = append(t.Ports, p)
	}
	if r, ok := s.t.firmware.Get(in.ID); ok && in.Spec.UEFI() {
		t.Firmware = FirmwareState{Loader: r.State.Loader, Variables: r.State.Variables}
	}
	return t
}

// dropTemplate deletes a template with its snapshots, unless a new server is still reading one.
func (s volumeState) dropTemplate(img *Image) *Error {
	for _, d := range img.TemplateVolumes() {
		if d.Snapshot != "" && s.t.isCopied("", d.Snapshot) {
			return Errorf(Conflict, "Template %q cannot be deleted while a volume is being created from it.", img.Name)
		}
	}
	s.catalog().dropImage(img)
	var volumes []VolumeID
	for _, d := range img.TemplateVolumes() {
		if n, ok := s.t.snapshots.Get(d.Snapshot); ok {
			volumes = append(volumes, n.Volume)
		}
	}
	s.dropSnapshotsOf(img)
	for _, id := range volumes { // A snapshot without a file is gone at once.
		s.deleteLeftover(id)
	}
	return nil
}

// keepForTemplates marks a volume that was to be deleted with its server, if all its snapshots belong to templates.
func (s volumeState) keepForTemplates(old *Volume) {
	for n := range resolved(&s.t.snapshotsOf, &s.t.snapshots, string(old.ID)+sep) {
		if n.For == nil {
			return
		}
		if img, ok := s.t.images.Get(n.For.Image); !n.File.Remove && (!ok || img.Template == nil) {
			return
		}
	}
	if s.t.allKnow(commandSet17) {
		v := old.Clone()
		v.DeletedAt = v.Generation
		s.saveVolume(v)
	}
}

// keepLeftover lets a volume that only templates have kept outlive them, because somebody uses it.
func (s volumeState) keepLeftover(old *Volume) {
	if old.DeletedAt != 0 {
		v := old.Clone()
		v.DeletedAt = 0
		s.saveVolume(v)
	}
}

// deleteLeftover deletes a volume that only templates have kept, once nothing needs it.
func (s volumeState) deleteLeftover(id VolumeID) {
	v, ok := s.t.volumes.Get(id)
	if ok && v.DeletedAt == v.Generation && v.DeletedAt != 0 && v.free() && len(v.Attachments) == 0 && v.Group == "" && !s.hasSnapshots(id) && s.t.atRest(v) {
		s.endVolume(v)
	}
}
