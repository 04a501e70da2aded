package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// KeyTimeZone is the image property with the IANA time zone of the guest's hardware clock.
const KeyTimeZone = "kilonova:time_zone"

// SettingDefault is the value of a hardware setting that the instance leaves to its flavor and host.
const SettingDefault = "default"

// HardwareSettings are what users can change of a stopped instance besides its DeviceModels. They are
// stored as its image properties, so snapshots and backups have them. All but the first three can be
// SettingDefault.
type HardwareSettings struct {
	Firmware    string `json:"firmware,omitempty"`    // bios or uefi
	SecureBoot  string `json:"secure_boot,omitempty"` // on or off
	CDROMBus    string `json:"cdrom_bus,omitempty"`
	BootOrder   string `json:"boot_order,omitempty"`   // as keyBootOrder, but with the IDs of volumes
	CPUTopology string `json:"cpu_topology,omitempty"` // sockets, cores and threads, such as 1x4x2
	CPUFlags    string `json:"cpu_flags,omitempty"`    // as KeyCPUFlags
	Nested      string `json:"nested,omitempty"`       // on or off
	TimeZone    string `json:"time_zone,omitempty"`    // as KeyTimeZone; the proposer checks that it exists
}

var (
	topologyParts  = []string{"sockets", "cores", "threads"}
	topologySyntax = lazyregexp.New(`^([1-9][0-9]{0,3})x([1-9][0-9]{0,3})x([1-9][0-9]{0,3})$`)
	onOrOff        = map[bool]string{true: "on", false: "off"}
)

// HardwareSettings returns an instance's own settings. Those that its release did not record are empty.
func (v *View) HardwareSettings(in *Instance) HardwareSettings {
	return tablesOf(v).hardwareSettings(in)
}

func (t *tables) hardwareSettings(in *Instance) HardwareSettings {
	b := &in.Spec.Boot
	p := b.Properties
	h := HardwareSettings{
		Firmware: cmp.Or(p["hw_firmware_type"], string(FirmwareBIOS)), BootOrder: cmp.Or(t.shownBootOrder(in), SettingDefault),
		CPUTopology: SettingDefault, CPUFlags: cmp.Or(p[KeyCPUFlags], SettingDefault), Nested: SettingDefault,
		TimeZone: cmp.Or(p[KeyTimeZone], SettingDefault),
	}
	if b.Firmware != "" {
		h.SecureBoot = onOrOff[b.Firmware == FirmwareSecureBoot]
	}
	if b.Layout != nil {
		h.CDROMBus = b.Layout.driveBus()
	}
	if on, given := ParseBool(p[KeyNested]); given {
		h.Nested = onOrOff[on]
	}
	if sockets, cores, threads := p["hw_cpu_sockets"], p["hw_cpu_cores"], p["hw_cpu_threads"]; sockets+cores+threads != "" {
		h.CPUTopology = fmt.Sprintf("%sx%sx%s", cmp.Or(sockets, "*"), cmp.Or(cores, "*"), cmp.Or(threads, "*"))
	}
	return h
}

// UsesHardwareSettings reports whether the spec has something that older nodes would ignore.
func (s *Spec) UsesHardwareSettings() bool {
	return s.Boot.Properties[keyBootOrder]+s.Boot.Properties[KeyTimeZone] != "" || s.Hardware().CPU != CPUFlags{}
}

// setProperty replaces the map, which instances share. An empty value or SettingDefault removes the property.
func (s *Spec) setProperty(name, value string) {
	all := map[string]string{}
	maps.Copy(all, s.Boot.Properties)
	if all[name] = value; value == "" || value == SettingDefault {
		delete(all, name)
	}
	s.Boot.Properties = all
}

// changesOf returns the settings that differ from those of now.
func (h HardwareSettings) changesOf(now HardwareSettings) HardwareSettings {
	differs := func(want, have string) string {
		if want == have {
			return ""
		}
		return want
	}
	if differs(h.Firmware, now.Firmware) != "" {
		now.SecureBoot = "" // It has to suit the new firmware.
	}
	return HardwareSettings{
		differs(h.Firmware, now.Firmware), differs(h.SecureBoot, now.SecureBoot), differs(h.CDROMBus, now.CDROMBus),
		differs(h.BootOrder, now.BootOrder), differs(h.CPUTopology, now.CPUTopology), differs(h.CPUFlags, now.CPUFlags),
		differs(h.Nested, now.Nested), differs(h.TimeZone, now.TimeZone),
	}
}

// changeSettings applies a ChangeDeviceModels that has settings. It changes all or nothing.
func (s instanceState) changeSettings(old *Instance, o *ChangeDeviceModels) ([]string, *Error) {
	if !s.t.allKnow(commandSet16) {
		return nil, Errorf(Conflict, "These hardware settings cannot be changed until all nodes are upgraded.")
	}
	in, h := old.Clone(), o.Settings.changesOf(s.t.hardwareSettings(old))
	if o.Models != (DeviceModels{}) { // The drives follow the disks, unless their bus is named.
		h.CDROMBus = o.Settings.CDROMBus
	}
	devices := o.Models != DeviceModels{} || h.CDROMBus != ""
	if b := &in.Spec.Boot; b.Layout == nil && (devices || h.BootOrder != "") || b.Firmware == "" && h.Firmware+h.SecureBoot != "" {
		return nil, Errorf(Conflict, "The server was created before release 0.2.0, so only its CPU, time zone and NICs can be changed.")
	}
	err := firstOf(checkText("The time zone", h.TimeZone), checkLines("The boot order", h.BootOrder, maxPropertyLen),
		in.Spec.setFirmware(h), in.Spec.setTopology(h.CPUTopology), in.Spec.setCDROMBus(h.CDROMBus))
	if err == nil && devices {
		err = in.Spec.setDeviceModels(o.Models)
	}
	var indexed []attachedDisk
	if err == nil && h.BootOrder != "" {
		indexed, err = s.t.setBootOrder(in, h.BootOrder)
	}
	if h.TimeZone != "" {
		in.Spec.setProperty(KeyTimeZone, h.TimeZone)
	}
	in.Spec.setCPUFlags(h, o.Admin)
	if err = firstOf(err, in.Spec.checkHardware(), s.checkHostsProvide(old, in)); err != nil {
		return nil, err
	}
	if h.Firmware == string(FirmwareUEFI) && s.t.bootsFromForeignSCSI(in, o.Models) {
		return nil, Errorf(Invalid, "UEFI cannot boot from the SCSI controller %s. Choose virtio-scsi or another bus.", in.Spec.Boot.Layout.SCSIModel)
	}
	if devices {
		if err := s.reconnectDevices(in, o.Models); err != nil {
			return nil, err
		}
	}
	for _, d := range indexed {
		v, _ := s.t.volumes.Get(d.volume)
		v = v.Clone()
		a, _ := v.AttachmentTo(in.ID)
		a.BootIndex = d.BootIndex
		s.volume().saveVolume(v)
	}
	in.Generation++
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// bootsFromForeignSCSI reports whether the root disk is on a controller for which OVMF has no driver.
func (t *tables) bootsFromForeignSCSI(in *Instance, m DeviceModels) bool {
	if l := in.Spec.Boot.Layout; l == nil || l.SCSIModel == "" {
		return false
	}
	disks := listDisks(in, t.attachedDisks(in))
	return len(disks) > 0 && cmp.Or(m.DiskBus, disks[0].Bus) == BusSCSI
}

// setFirmware leaves the FirmwareState alone, so the UEFI variables and the TPM outlast any change.
func (s *Spec) setFirmware(h HardwareSettings) *Error {
	if h.Firmware+h.SecureBoot == "" {
		return nil
	}
	if h.Firmware != "" {
		if err := oneOf("The firmware", Firmware(h.Firmware), FirmwareBIOS, FirmwareUEFI); err != nil {
			return err
		}
		s.setProperty("hw_firmware_type", h.Firmware)
	}
	secure, valid := ParseBool(cmp.Or(h.SecureBoot, "off"))
	policy := ""
	switch {
	case !valid:
		return Errorf(Invalid, "Secure Boot is %.64q: want on or off.", h.SecureBoot)
	case !secure && ParseWord(s.Flavor.ExtraSpecs["os:secure_boot"]) == "required":
		return Errorf(Invalid, "The server's flavor requires Secure Boot.")
	case !s.UEFI() && (secure || ImageArchitecture(s.Boot.Properties) == ArchArm64):
		return Errorf(Invalid, "Secure Boot and arm64 servers need UEFI firmware.")
	case !s.UEFI():
		s.Boot.Firmware = FirmwareBIOS
	case secure:
		s.Boot.Firmware, policy = FirmwareSecureBoot, "required"
	default:
		s.Boot.Firmware, policy = FirmwareUEFI, "disabled"
	}
	s.setProperty("os_secure_boot", policy)
	return nil
}

func (s *Spec) setTopology(text string) *Error {
	m := topologySyntax.FindStringSubmatch(text)
	switch {
	case text == "":
		return nil
	case text == SettingDefault:
		for _, part := range topologyParts {
			s.setProperty("hw_cpu_"+part, "")
		}
		return nil
	case m == nil:
		return Errorf(Invalid, "The CPU topology %.64q is not valid: want sockets, cores and threads, such as 1x4x2.", text)
	}
	var n [3]int64
	for i, part := range topologyParts {
		n[i], _ = ParseNumber(m[i+1])
		if fixed := numberIfAny(s.Flavor.ExtraSpecs, "hw:cpu_"+part); fixed > 0 && fixed != n[i] {
			return Errorf(Invalid, "The server's flavor sets hw:cpu_%s=%d.", part, fixed)
		}
		s.setProperty("hw_cpu_"+part, m[i+1])
	}
	switch limits, vcpus := s.Hardware(), n[0]*n[1]*n[2]; {
	case vcpus != s.Flavor.VCPUs:
		return Errorf(Invalid, "The CPU topology %s has %d vCPUs, and the server has %d.", text, vcpus, s.Flavor.VCPUs)
	case !limits.AllowsTopology(n[0], n[1], n[2]):
		return Errorf(Invalid, "The CPU topology %s exceeds cpu_max_sockets, cpu_max_cores or cpu_max_threads of the flavor or image.", text)
	}
	return nil
}

// setCDROMBus takes effect with setDeviceModels.
func (s *Spec) setCDROMBus(bus string) *Error {
	switch {
	case bus == "":
		return nil
	case bus == BusIDE && !s.Boot.Layout.IDE:
		return Errorf(Invalid, "The server's machine type has no IDE bus.")
	}
	s.setProperty("hw_cdrom_bus", bus)
	l := *s.Boot.Layout
	l.Local = slices.Clone(l.Local)
	for i := range l.Local {
		if l.Local[i].ID == ISODiskID {
			l.Local[i].Bus = ""
		}
	}
	s.Boot.Layout = &l
	return oneOf("The CD-ROM bus", bus, BusSATA, BusSCSI, BusIDE, BusUSB)
}

// setCPUFlags grants the features that an administrator adds. A grant ends with its flag.
func (s *Spec) setCPUFlags(h HardwareSettings, admin bool) {
	before := s.Hardware().CPU.Required
	if h.CPUFlags != "" {
		s.setProperty(KeyCPUFlags, strings.Join(splitWords(h.CPUFlags), ","))
	}
	if h.Nested != "" {
		s.setProperty(KeyNested, h.Nested)
	}
	if now := s.Hardware().CPU.Required; admin {
		s.Boot.GrantedCPUFlags = now.Without(before.Without(s.Boot.GrantedCPUFlags))
	} else {
		s.Boot.GrantedCPUFlags = now.Common(s.Boot.GrantedCPUFlags)
	}
}

// checkHostsProvide refuses new hardware that the instance's node, or that of its replica, lacks.
func (s instanceState) checkHostsProvide(old, in *Instance) *Error {
	was, flags := old.Spec.Hardware().CPU, in.Spec.Hardware().CPU
	unknown := flags.Hidden.Without(was.Hidden).Without(FeatureNested)
	for n := range values(&s.t.nodes) {
		if unknown != "" {
			unknown = unknown.Without(n.Host.Platform.CPU.Features)
		}
		host := "The server's host"
		if in.ReplicaOn(n.ID) != nil {
			host = "The host of the server's replica"
		} else if n.ID != in.Node {
			continue
		}
		for _, need := range in.Spec.HostNeeds() {
			if !need.MetBy(n) && !slices.Contains(old.Spec.HostNeeds(), need) {
				return Errorf(Invalid, "%s does not support %s.", host, need.What)
			}
		}
		if missing := flags.MissingOn(&n.Host.Platform).Without(was.Required); missing != "" {
			return Errorf(Invalid, "%s does not offer these CPU features: %s. Only an administrator can add one that "+
				"the host has and its configured CPU model lacks.", host, missing)
		}
	}
	if unknown != "" {
		return Errorf(Invalid, "No host has these CPU features, so there is nothing to hide: %s. Use libvirt's names.", unknown)
	}
	return nil
}
