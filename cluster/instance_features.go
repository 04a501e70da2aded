package cluster

import (
	"maps"
	"slices"
	"strings"
)

// FeatureNeed is a feature that something needs, and the option that asks for it, if any.
type FeatureNeed struct {
	Feature Feature
	Option  string
}

// String completes the sentence "The host does not support ...".
func (n FeatureNeed) String() string {
	if n.Option == "" {
		return n.Feature.Text()
	}
	return n.Feature.Text() + " (" + n.Option + ")"
}

// optionFeatures has the image properties and extra specs that need another feature than
// FeatureHardwareOptions. Those with an empty one work on every hypervisor.
var optionFeatures = map[string]Feature{
	"hw_firmware_type": FeatureUEFI, "os_secure_boot": FeatureUEFI, "os:secure_boot": FeatureUEFI,
	"hw_tpm_version": FeatureUEFI, "hw:tpm_version": FeatureUEFI,
	PropertyRequireQuiesce: FeatureGuestAgent, KeyHotAdd: FeatureLiveResize, KeyCPUFlags: FeatureCPUModels, KeyNested: FeatureCPUModels,
	keyBootOrder: FeatureHardwareOptions, KeyTimeZone: FeatureHardwareOptions,
	"os_shutdown_timeout": "", "hw_rng:allowed": "", "hw_cdrom_bus": "",
}

// plainValues are the values by which an option asks for nothing special.
var plainValues = []string{"", "false", "no", "off", "disabled", "optional", "shared", "bios", BusVirtio, BusXen}

// optionFeature returns the feature that an image property or extra spec needs, or "".
func optionFeature(name, value string) Feature {
	f, listed := optionFeatures[name]
	scope, _, scoped := strings.Cut(name, ":")
	switch {
	case listed:
	case strings.HasPrefix(name, "quota:vif_"): // The network's switch enforces it.
	case scope == "quota":
		f = FeatureLimits
	case propertyRules[name] != nil, scoped && slices.Contains(tuningScopes, scope):
		f = FeatureHardwareOptions
	}
	if f == "" || slices.Contains(plainValues, ParseWord(value)) {
		return ""
	}
	return f
}

// FeatureNeeds returns what an instance with this spec needs of its hypervisor, sorted.
func (s *Spec) FeatureNeeds() (needs []FeatureNeed) {
	if s.asks(KeyHA) == "true" {
		needs = append(needs, FeatureNeed{FeatureHA, KeyHA})
	}
	if s.AsksReplica() {
		needs = append(needs, FeatureNeed{FeatureReplicas, KeyReplicas})
	}
	if l := s.Boot.Layout; l != nil && l.driveCount() > 0 {
		needs = append(needs, FeatureNeed{Feature: FeatureCDROMs})
	}
	for _, options := range []map[string]string{s.Boot.Properties, s.Flavor.ExtraSpecs} {
		for name, value := range options {
			if f := optionFeature(name, value); f != "" {
				needs = append(needs, FeatureNeed{f, name})
			}
		}
	}
	slices.SortFunc(needs, func(a, b FeatureNeed) int { return strings.Compare(a.Option, b.Option) })
	return needs
}

// HypervisorOf returns the facts of an instance's host. For an instance without a host, they are
// those of some host of its kind, or zero.
func (v *View) HypervisorOf(in *Instance) *HostFacts { return tablesOf(v).hypervisorOf(in) }

var undeclaredHost HostFacts

func (t *tables) hypervisorOf(in *Instance) *HostFacts {
	if n, ok := t.nodes.Get(in.Node); ok {
		return &n.Host
	}
	if bus := in.Spec.HostBus(); bus != "" {
		for n := range values(&t.nodes) {
			if n.Host.Capabilities.Bus == bus {
				return &n.Host
			}
		}
	}
	return &undeclaredHost
}

// CheckFeature returns Conflict, with the cause, if an instance's hypervisor lacks a feature.
func (v *View) CheckFeature(in *Instance, f Feature) error {
	if err := tablesOf(v).checkFeatures(in, FeatureNeed{Feature: f}); err != nil {
		return err
	}
	return nil
}

func (t *tables) checkFeatures(in *Instance, needs ...FeatureNeed) *Error {
	h := t.hypervisorOf(in)
	for _, need := range needs {
		if !h.Capabilities.Has(need.Feature) {
			return Errorf(Conflict, "%s hosts do not support %s.", h.Type, need)
		}
	}
	return nil
}

// lacks says why an instance cannot have a feature, as a clause, or returns "".
func (t *tables) lacks(in *Instance, f Feature) string {
	if t.hypervisorOf(in).Capabilities.Has(f) {
		return ""
	}
	return "its host does not support " + f.Text()
}

// checkHypervisor refuses a command that asks for what the instance's hypervisor lacks. It runs
// before the command's own checks, and leaves a missing record to them.
func (t *tables) checkHypervisor(op Op) *Error {
	if !t.allKnow(commandSet16) {
		return nil
	}
	switch o := op.(type) {
	case *CreateInstances:
		return t.checkNewSpec(&o.Spec)
	case *UpdateInstance:
		if o.Metadata != nil {
			return t.checkChangedSpec(o.ID, func(s *Spec) { s.Metadata = *o.Metadata })
		}
	case *RebuildInstance:
		return t.checkChangedSpec(o.ID, func(s *Spec) { s.Boot = o.Boot; set(&s.Metadata, o.Change.Metadata) })
	case *BeginMove:
		if o.Flavor != nil {
			return t.checkChangedSpec(o.ID, func(s *Spec) { s.Flavor = *o.Flavor })
		}
	case *SignalMove:
		return t.checkFeatureOf(o.ID, FeatureMigrationControl)
	case *BeginLiveResize:
		return t.checkFeatureOf(o.ID, FeatureLiveResize)
	case *RescueInstance:
		return t.checkFeatureOf(o.ID, FeatureRescue)
	case *ChangeMedium:
		return t.checkFeatureOf(o.ID, FeatureCDROMs)
	case *ChangeDeviceModels:
		return t.checkFeatureOf(o.ID, FeatureHardwareOptions)
	case *ChangeNIC:
		if o.Model != "" && o.Model != BusVirtio {
			return t.checkFeatureOf(o.ID, FeatureHardwareOptions)
		}
	case *ExtendVolume:
		if v, ok := t.volumes.Get(o.ID); ok && len(v.Attachments) > 0 {
			if in, ok := t.instances.Get(v.Attachments[0].Instance); ok {
				return t.checkDiskChange(in, v.Backend())
			}
		}
	case *AddConsoleToken:
		in, ok := t.instances.Get(o.Token.Instance)
		if ok && o.Token.Kind == ConsoleNoVNC && in.Spec.HostBus() != "" && ImageMode(in.Spec.Boot.Properties) == ModeParavirtual {
			return Errorf(Conflict, "A paravirtual guest has no screen. Use its serial console.")
		}
	}
	return nil
}

func (t *tables) checkFeatureOf(id InstanceID, f Feature) *Error {
	if in, ok := t.instances.Get(id); ok {
		return t.checkFeatures(in, FeatureNeed{Feature: f})
	}
	return nil
}

// checkNewSpec leaves to placement the specs that are not tied to one kind of hypervisor.
func (t *tables) checkNewSpec(s *Spec) *Error {
	bus := s.HostBus()
	if bus == "" {
		return nil
	}
	in := &Instance{Spec: *s}
	if t.hypervisorOf(in).Capabilities.Bus != bus {
		return Errorf(Invalid, "No valid host was found. No host has the disk bus %s (hw_disk_bus).", bus).Because(CauseNoValidHost)
	}
	return t.checkFeatures(in, s.FeatureNeeds()...)
}

func (t *tables) checkChangedSpec(id InstanceID, change func(*Spec)) *Error {
	in, ok := t.instances.Get(id)
	if !ok {
		return nil
	}
	next := in.Spec
	if change(&next); next.HostBus() != in.Spec.HostBus() {
		return Errorf(Conflict, "The image is for another hypervisor, and a server cannot change its hypervisor.")
	}
	if t.hypervisorOf(in).Capabilities.Missing() == nil {
		return nil
	}
	return t.checkFeatures(in, next.FeatureNeeds()...)
}

// checkVolumeFeatures refuses a volume that an instance's hypervisor cannot attach.
func (t *tables) checkVolumeFeatures(in *Instance, v *Volume, a *Attachment) *Error {
	if t.hypervisorOf(in).Capabilities.Missing() == nil {
		return nil
	}
	kind, _ := t.volumeType(v.Type)
	used := map[Feature]bool{
		FeatureBlockStorage:   poolKinds[v.Backend().kind].blockStorage,
		FeatureSpecialVolumes: v.Traits.Encrypted || v.Traits.ReadOnly || v.Traits.Multiattach,
		FeatureCDROMs:         a.CDROM,
		FeatureLimits:         kind != nil && kind.Qos != "",
		FeatureReplicas:       v.Metadata[KeyReplicas] == twoReplicas,
	}
	var needs []FeatureNeed
	for _, f := range slices.Sorted(maps.Keys(used)) {
		if used[f] {
			needs = append(needs, FeatureNeed{Feature: f})
		}
	}
	return t.checkFeatures(in, needs...)
}

// checkDiskChange refuses to extend a disk of an instance, or to move one to a backend, if its
// hypervisor could not follow.
func (t *tables) checkDiskChange(in *Instance, to VolumeBackend) *Error {
	var needs []FeatureNeed
	if poolKinds[to.kind].blockStorage {
		needs = append(needs, FeatureNeed{Feature: FeatureBlockStorage})
	}
	if in.Node != "" && (in.Status.VM != VMStopped || in.Wanted != WantOff) {
		needs = append(needs, FeatureNeed{Feature: FeatureLiveDiskChanges})
	}
	return t.checkFeatures(in, needs...)
}

// pinnedByDisks says why a running instance cannot leave its host live, or returns "".
func (t *tables) pinnedByDisks(in *Instance) string {
	why := t.lacks(in, FeatureBlockMigration)
	if why == "" {
		return ""
	}
	own := in.Spec.LocalDisks(&in.Spec.Flavor)
	swap := own.SwapMiB > 0 && !in.Spec.Boot.IsMoved(SwapDiskID)
	if in.Spec.Boot.Volume && !in.Spec.HasOwnEphemeral() && !swap && !t.hasLocal(in.ID) {
		return ""
	}
	return why
}
