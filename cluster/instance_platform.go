package cluster

import "strings"

const propertyMachineType = "hw_machine_type"

// InstancePlatform is what an instance keeps of its virtual platform from one boot to the next.
type InstancePlatform struct {
	// NodeCPU says that the guest gets the CPU mode and model that its node is configured with.
	// Instances from before command set 11 keep the host's whole CPU instead.
	NodeCPU bool `json:"node_cpu,omitempty"`

	// Machine is the pinned machine type, e.g. pc-q35-7.2. It holds for as long as the instance's
	// image asks for Requested; see Instance.MachineType.
	Machine   string `json:"machine,omitempty"`
	Requested string `json:"requested,omitempty"` // e.g. q35; "": the default

	// Slots has the addresses of the guest's devices, in the words of the hypervisor's driver. It names
	// a NIC as "/MAC=" and a disk as "/ID=".
	Slots string `json:"slots,omitempty"`
}

// ExplicitMachineType returns the machine type or alias that image properties name, or "".
func ExplicitMachineType(properties map[string]string) string {
	return strings.ToLower(strings.TrimSpace(properties[propertyMachineType]))
}

// requestedMachineType also follows the buses: only the pc machine has IDE.
func requestedMachineType(properties map[string]string) string {
	name := ExplicitMachineType(properties)
	ide := func(property string) bool { return strings.EqualFold(strings.TrimSpace(properties[property]), "ide") }
	if name == "" && (ide("hw_disk_bus") || ide("hw_cdrom_bus")) {
		return "pc"
	}
	return name
}

// MachineType returns the pinned machine type. It is empty if there is none yet, or if the instance
// was rebuilt from an image that asks for another.
func (i *Instance) MachineType() string {
	if i.Platform.Machine == "" || i.Platform.Requested != requestedMachineType(i.Spec.Boot.Properties) {
		return ""
	}
	return i.Platform.Machine
}

// pinMachineType gives an instance that is about to be built on its node the machine type that the
// node has for its image. An instance that has run before keeps its type if the node has it.
func (s instanceState) pinMachineType(in *Instance) {
	n, ok := s.t.nodes.Get(in.Node)
	if !ok || !n.Host.Platform.Known() || !s.t.allKnow(commandSet11) {
		return
	}
	if p := &n.Host.Platform; in.Times.Launched == 0 || !p.Machines.Has(in.MachineType()) {
		in.Platform.Requested = requestedMachineType(in.Spec.Boot.Properties)
		in.Platform.Machine = p.MachineType(in.Platform.Requested)
	}
}

// PinMachineTypes records the machine types that domains have on a node. A node proposes it for
// instances without a pinned type, and for those whose pinned type it does not have.
type PinMachineTypes struct {
	Node NodeID           `json:"node"`
	Pins []MachineTypePin `json:"pins"`
}

// MachineTypePin is the machine type of one domain. It is ignored unless the instance is on the
// node, in that epoch.
type MachineTypePin struct {
	ID      InstanceID `json:"id"`
	Epoch   uint64     `json:"epoch"`
	Machine string     `json:"machine"`
}

func (s instanceState) pinMachineTypes(o *PinMachineTypes) ([]string, *Error) {
	if err := checkAmount("The number of machine types", int64(len(o.Pins)), 0, maxReports); err != nil {
		return nil, err
	}
	for _, pin := range o.Pins {
		if err := checkName("The machine type", pin.Machine); err != nil {
			return nil, err
		}
	}
	var changed []string
	for _, pin := range o.Pins {
		old, ok := s.t.instances.Get(pin.ID)
		if !ok || old.Node != o.Node || old.Epoch != pin.Epoch || old.MachineType() == pin.Machine {
			continue
		}
		in := old.Clone()
		in.Platform.Machine, in.Platform.Requested = pin.Machine, requestedMachineType(in.Spec.Boot.Properties)
		in.Revision = s.t.meta.Index
		s.putInstance(in)
		changed = append(changed, string(in.ID))
	}
	return changed, nil
}

// GuestPlatform is what a running guest got when it booted, and so what it needs of a node that it
// migrates to. The zero value means that it is not known.
type GuestPlatform struct {
	Accelerator string         `json:"accelerator,omitempty"` // kvm or qemu
	Version     int            `json:"version,omitempty"`     // of the QEMU that booted it, as in HostFacts
	Machine     string         `json:"machine,omitempty"`
	CPU         CPUDescription `json:"cpu,omitzero"`

	// Implied are those of the CPU's features that QEMU added to the model that was asked for.
	Implied NameList `json:"implied,omitempty"`

	// NestedHyperV says that the guest uses what TraitNestedHyperV stands for.
	NestedHyperV bool `json:"nested_hyperv,omitempty" since:"20"`
}

// DescribeGuest tells the leader what the guest of a live migration needs. The source proposes it
// while the migration waits for a destination. It is ignored at any other time.
type DescribeGuest struct {
	ID        InstanceID    `json:"id"`
	Operation OperationID   `json:"operation"`
	Guest     GuestPlatform `json:"guest"`
}

// AwaitsDescription reports whether the instance's live migration waits for DescribeGuest.
func (v *View) AwaitsDescription(in *Instance) bool {
	if !in.undescribed() {
		return false
	}
	n, ok := v.Node(in.Node)
	return ok && n.Host.Platform.Known()
}

func (i *Instance) undescribed() bool {
	return i.Op != nil && i.Op.Kind == OpLive && i.Op.Step == StepPlacing && i.Op.Move.Guest == nil
}

func (s instanceState) describeGuest(o *DescribeGuest) ([]string, *Error) {
	g := o.Guest
	if err := firstOf(
		g.CPU.check(),
		checkText("The accelerator", g.Accelerator),
		checkText("The machine type", g.Machine),
		checkLines("The list of CPU features", string(g.Implied), maxNameList),
	); err != nil {
		return nil, err
	}
	old, ok := s.t.instances.Get(o.ID)
	if !ok || !old.undescribed() || old.Op.ID != o.Operation {
		return nil, nil
	}
	in := old.Clone()
	in.Op.Move.Guest = &g
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// Kind implements Op.
func (*DescribeGuest) Kind() Kind   { return 265 }
func (*PinMachineTypes) Kind() Kind { return 266 }
