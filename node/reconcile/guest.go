package reconcile

import (
	"cmp"
	"crypto/hkdf"
	"crypto/sha512"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// Guest makes the description of an instance's domain from the state. The images have to stand on this node.
func Guest(in *cluster.Instance, view *cluster.View, self cluster.NodeID, images Images) (virt.Guest, error) {
	g := virt.Guest{
		Stamp:      stamp(in, view),
		Name:       in.Spec.Name,
		VCPUs:      int(in.Spec.Flavor.VCPUs),
		MemoryMiB:  in.Spec.Flavor.MemoryMiB,
		DiskEpoch:  in.DiskEpoch(),
		KeptDisks:  in.Epochs.Disk != 0 && in.Times.Launched != 0,
		Disks:      OwnDisks(in),
		Properties: in.Spec.Boot.Properties,
		Hardware:   in.Spec.Hardware(),
		Firmware:   guestFirmware(in, view),
		Owner:      owner(in, view),
		Replicated: view.AsksReplica(in),
		Platform:   virt.Platform{Machine: in.MachineType(), WholeHostCPU: !in.Platform.NodeCPU},
	}
	g.Platform.GenerationID, g.Platform.Slots = in.GenerationID(), in.Platform.Slots
	if r, ok := view.BackupRestore(in.Mode.Overlay); ok {
		for _, id := range view.OverlaidDisks(r) {
			g.Overlays = append(g.Overlays, virt.DiskID(id))
		}
	}
	g.Tuning, _ = cluster.ReadTuning(in.Spec.Flavor.ExtraSpecs) // what is not understood was refused when it could be
	if err := bootFrom(&g, in, images); err != nil {
		return g, err
	}
	if err := addLayout(&g, in, view, images); err != nil {
		return g, err
	}
	node, ok := view.Node(self)
	if !ok {
		return g, cluster.Errorf(cluster.NotFound, "node %s is not a member of the cluster", self)
	}
	g.Claim = view.HardwareClaim(in, self)
	g.Pinning = virt.PinningOf(g.Claim, node)
	var cards []configdrive.NIC
	var err error
	if g.NICs, cards, err = networkCards(in, view, node); err != nil {
		return g, err
	}
	orderBootDevices(&g, view.BootDevices(in))
	if !in.Spec.HasConfigDrive() {
		return g, nil
	}
	about, err := describe(in, view, node, cards)
	if err != nil {
		return g, err
	}
	g.ConfigDrive, err = configdrive.Files(about)
	if err != nil {
		return g, fmt.Errorf("write the config drive of %s: %w", in.ID, err)
	}
	return g, nil
}

func owner(in *cluster.Instance, view *cluster.View) virt.Owner {
	o := virt.Owner{ProjectID: string(in.Project), UserID: string(in.User), FlavorName: in.Spec.Flavor.Name}
	if p, ok := view.Project(in.Project); ok {
		o.ProjectName = p.Name
	}
	if u, ok := view.User(in.User); ok {
		o.UserName = u.Name
	}
	return o
}

// bootFrom gives the guest its images: the disk that its own lies on, and what it boots with if the disk does not boot by
// itself. One that is rescued boots from another disk, beside its own.
func bootFrom(g *virt.Guest, in *cluster.Instance, images Images) error {
	var err error
	g.Root, g.Kernel, err = boot(in.Images, in.Spec.Boot.Properties[cmdlineProperty], images)
	g.Root.SizeGiB = in.Spec.Flavor.DiskGiB
	g.Root.Subclusters = g.Root.Base != "" && g.Hardware.Defaults.Subclusters
	if g.Root.Base == "" && in.Mode.Restored != 0 { // A restored disk has no image to take its size from.
		g.Root.SizeGiB = cmp.Or(g.Root.SizeGiB, in.Spec.Boot.MinDiskGiB)
	}
	if err != nil || in.Mode.Rescue == nil {
		return err
	}
	g.Rescue, g.RescueAs = &virt.RootDisk{}, virt.RescueDevice{Kind: in.Mode.Rescue.Device, Bus: in.Mode.Rescue.Bus}
	*g.Rescue, g.Kernel, err = boot(in.Mode.Rescue.Images, in.Mode.Rescue.Cmdline, images)
	return err
}

// cmdlineProperty is the image property with the kernel's command line.
const cmdlineProperty = "os_command_line"

// boot tells a disk and a kernel from the images that make them.
func boot(from []cluster.BootImage, cmdline string, images Images) (disk virt.RootDisk, kernel virt.Kernel, err error) {
	for _, img := range from {
		path, format, ok := images.Base(img)
		if !ok {
			return disk, kernel, cluster.Errorf(cluster.Unavailable, "image %s is not on this node yet", img.Image)
		}
		switch img.Part {
		case cluster.BootDisk:
			disk.Base, disk.BaseFormat = path, format
		case cluster.BootKernel:
			kernel.Path, kernel.Cmdline = path, cmdline
		case cluster.BootRamdisk:
			kernel.Ramdisk = path
		}
	}
	return disk, kernel, nil
}

// OwnDisks are the disks that an instance has besides the root and its volumes.
func OwnDisks(in *cluster.Instance) []virt.Disk {
	var disks []virt.Disk
	local := in.Spec.LocalDisks(&in.Spec.Flavor)
	for i, size := range local.EphemeralGiB {
		disks = append(disks, virt.Disk{ID: virt.EphemeralDisk(i), Make: virt.MadeDisk{SizeMiB: size << 10, Use: "ephemeral"}})
	}
	if local.SwapMiB > 0 {
		disks = append(disks, virt.Disk{ID: virt.DiskSwap, Make: virt.MadeDisk{SizeMiB: local.SwapMiB, Use: "swap"}})
	}
	return slices.DeleteFunc(disks, func(d virt.Disk) bool { return in.Spec.Boot.IsMoved(string(d.ID)) })
}

func networkCards(in *cluster.Instance, view *cluster.View, node *cluster.Node) (cards []virt.NIC, told []configdrive.NIC, err error) {
	for _, id := range in.Ports {
		nic, card, err := networkCard(id, view, node)
		if err != nil {
			return nil, nil, err
		}
		nic.Slot = virt.NICSlot(in.Platform.Slots, nic.MAC)
		port, _ := view.Port(id)
		shapeNIC(&nic, &in.Spec, port)
		if port.Binding.Direct {
			if nic, err = directNIC(port, in, view, node); err != nil {
				return nil, nil, err
			}
		}
		cards, told = append(cards, nic), append(told, card)
	}
	return cards, told, nil
}

func networkCard(id cluster.PortID, view *cluster.View, node *cluster.Node) (virt.NIC, configdrive.NIC, error) {
	port, ok := view.Port(id)
	if !ok {
		return virt.NIC{}, configdrive.NIC{}, cluster.Errorf(cluster.NotFound, "port %s no longer exists", id)
	}
	network, ok := view.Network(port.Network)
	if !ok {
		return virt.NIC{}, configdrive.NIC{}, cluster.Errorf(cluster.NotFound, "network %s of port %s no longer exists", port.Network, id)
	}
	nic := virt.NIC{Port: id, MAC: port.MAC, MTU: network.MTU, Down: port.Down}
	if err := connect(&nic, port, network, view, node); err != nil {
		return virt.NIC{}, configdrive.NIC{}, err
	}
	card := configdrive.NIC{PortID: string(id), NetworkID: string(network.ID), MAC: port.MAC, MTU: network.MTU, Tag: port.DeviceTag}
	card.Addresses = cardAddresses(port, network, view)
	yieldToDHCP(&card, port)
	if network.Unmanaged {
		card.Addresses = []configdrive.Address{{Method: "dhcp"}}
	}
	return nic, card, nil
}

// buses are the names that buses of disks have for a guest, where they differ from the image property's.
var buses = map[string]string{"": "pci", "virtio": "pci", "sata": "none"}

// taggedDisks are the volumes that a user gave a tag.
func taggedDisks(in *cluster.Instance, view *cluster.View) []configdrive.Disk {
	var disks []configdrive.Disk
	for v, a := range view.VolumesOf(in.ID) {
		if a.Tag == "" || a.State == cluster.Detaching {
			continue
		}
		bus := busOf(a, in.Spec.Boot.Properties)
		if name, differs := buses[bus]; differs {
			bus = name
		}
		disks = append(disks, configdrive.Disk{Serial: string(v.ID), Bus: bus, Tag: a.Tag})
	}
	return disks
}

// busOf is the bus that the driver gives a volume: its own, or that of the image's disks or CD-ROMs. virtio has no CD-ROMs.
func busOf(a *cluster.Attachment, image map[string]string) string {
	if !a.CDROM {
		return cmp.Or(a.Bus, image["hw_disk_bus"])
	}
	if bus := cmp.Or(a.Bus, image["hw_cdrom_bus"]); bus != "virtio" {
		return cmp.Or(bus, "sata")
	}
	return "sata"
}

// seedLength is how many bytes of entropy a guest gets, as Nova gives.
const seedLength = 512

// randomSeed is entropy for a guest, which nobody else can tell. It stays the same for one disk: a config drive that said something else each time would be
// written anew each time.
func randomSeed(in *cluster.Instance, a *cluster.Authority) ([]byte, error) {
	if a == nil || len(a.TokenKeys) == 0 {
		return nil, nil
	}
	oldest := a.TokenKeys[len(a.TokenKeys)-1]
	seed, err := hkdf.Key(sha512.New, oldest.Seed, nil, fmt.Sprintf("random seed of %s, %d", in.ID, in.DiskEpoch()), seedLength)
	if err != nil {
		return nil, fmt.Errorf("generate the random seed of %s: %w", in.ID, err)
	}
	return seed, nil
}

func address(ip cluster.FixedIP, view *cluster.View) (configdrive.Address, bool) {
	subnet, ok := view.Subnet(ip.Subnet)
	if !ok {
		return configdrive.Address{}, false
	}
	prefix, err := netip.ParsePrefix(subnet.CIDR)
	if err != nil {
		return configdrive.Address{}, false
	}
	a := configdrive.Address{Prefix: fmt.Sprintf("%s/%d", ip.Address, prefix.Bits()), Gateway: subnet.Gateway, DNS: subnet.DNS}
	for _, r := range subnet.Routes {
		a.Routes = append(a.Routes, configdrive.Route{Destination: r.Destination, NextHop: r.NextHop})
	}
	return a, true
}

func metadata(in *cluster.Instance, zone string, cards []configdrive.NIC) configdrive.Meta {
	m := configdrive.Meta{
		UUID:             string(in.ID),
		Name:             in.Spec.Name,
		Hostname:         in.Spec.Hostname,
		AvailabilityZone: zone,
		ProjectID:        string(in.Project),
		LaunchIndex:      in.LaunchIndex,
		FlavorName:       in.Spec.Flavor.Name,
		Metadata:         in.Spec.Metadata,
		AdminPass:        in.Spec.AdminPass,
		UserData:         in.Spec.UserData,
		NICs:             cards,
	}
	for _, f := range in.Spec.Files {
		m.Personality = append(m.Personality, configdrive.File{Path: f.Path, Content: f.Content})
	}
	if in.Mode.Rescue != nil {
		m.AdminPass = in.Mode.Rescue.AdminPass
	}
	if in.Spec.PublicKey != "" {
		m.Keys = []configdrive.Key{{Name: in.Spec.KeyName, Type: keyType(in.Spec.PublicKey), Data: in.Spec.PublicKey}}
	}
	return m
}

// keyType tells a key for SSH from a certificate, which always begins with these words (RFC 7468, section 5).
func keyType(public string) string {
	if strings.HasPrefix(strings.TrimSpace(public), "-----BEGIN CERTIFICATE-----") {
		return "x509"
	}
	return "ssh"
}
