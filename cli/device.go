package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type hostDevice = clusterapi.HostDevice

func numberOrNone(n *int) any {
	if n == nil {
		return nil
	}
	return *n
}

var hostDeviceColumns = []column[hostDevice]{
	{"Address", "address", func(d hostDevice) any { return d.Address }},
	{"Device", "device", func(d hostDevice) any { return d.Name }},
	{"Product", "product", func(d hostDevice) any { return d.ID }},
	{"Cell", "cell", func(d hostDevice) any { return numberOrNone(d.Cell) }},
	{"Group", "iommu_group", func(d hostDevice) any { return numberOrNone(d.Group) }},
	{"Status", "status", func(d hostDevice) any { return d.Status }},
	{"Offered as", "offered_as", func(d hostDevice) any { return offeredAs(d) }},
	{"Servers", "servers", func(d hostDevice) any {
		return namesOf(d.Servers, func(id cluster.InstanceID) string { return string(id) })
	}},
	{"Note", "note", func(d hostDevice) any { return deviceNote(d) }},
}

var offerColumns = append([]column[hostDevice]{{"Node", "node", func(d hostDevice) any { return d.Node }}}, hostDeviceColumns...)

func offeredAs(d hostDevice) string {
	switch {
	case d.PhysicalNetwork != "":
		return "ports on " + d.PhysicalNetwork
	case d.MaxPerCard > 0:
		return fmt.Sprintf("%s (%s, %d per GPU)", d.Alias, d.MediatedType, d.MaxPerCard)
	case d.MediatedType != "":
		return d.Alias + " (" + d.MediatedType + ")"
	}
	return d.Alias
}

func deviceNote(d hostDevice) string {
	var notes []string
	if d.Problem != "" {
		notes = append(notes, d.Problem)
	} else if len(d.Companions) > 0 {
		notes = append(notes, "goes with "+strings.Join(d.Companions, ", "))
	}
	if d.KeptFor != "" {
		notes = append(notes, "kept for project "+string(d.KeptFor))
	}
	for _, t := range d.MediatedTypes {
		note := fmt.Sprintf("%d of type %s", t.Count, t.Name)
		if t.Profile != "" {
			note += " (" + t.Profile + ")"
		}
		notes = append(notes, note)
	}
	return strings.Join(notes, "; ")
}

var cellColumns = []column[clusterapi.Cell]{
	{"Cell", "cell", func(c clusterapi.Cell) any { return c.ID }},
	{"Memory MiB", "memory_mib", func(c clusterapi.Cell) any { return c.MemoryMiB }},
	{"Shared CPUs", "shared_cpus", func(c clusterapi.Cell) any { return c.SharedCPUs }},
	{"Dedicated CPUs", "dedicated_cpus", func(c clusterapi.Cell) any { return c.DedicatedCPUs }},
	{"Free CPUs", "free_cpus", func(c clusterapi.Cell) any { return c.FreeCPUs }},
	{"Huge pages", "huge_pages", func(c clusterapi.Cell) any {
		return namesOf(c.HugePages, func(p clusterapi.HugePages) string {
			return fmt.Sprintf("%d of %d free (%d KiB)", p.Free, p.Total, p.SizeKiB)
		})
	}},
}

// hardwareCommand makes a command that prints a part of a node's hardware.
func hardwareCommand(use, short string, show func(printer, *clusterapi.HostHardware) error) *cobra.Command {
	return clusterCommand(use, short, cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		hardware, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowHardware.At(args[0]))
		if err != nil {
			return err
		}
		return show(l.out, &hardware)
	})
}

func newNodeDevicesCommand() *cobra.Command {
	cmd := hardwareCommand("devices NODE", "List the PCI and USB devices of a node", func(out printer, h *clusterapi.HostHardware) error {
		return listing[hostDevice]{columns: hostDeviceColumns, whole: true}.print(out, h.Devices)
	})
	cmd.Long = `Lists a node's PCI and USB devices with their NUMA cells and IOMMU groups, and says why a device
cannot be given to a server. "kilonova device offer" makes one available.`
	return cmd
}

func newNodeCellsCommand() *cobra.Command {
	return hardwareCommand("cells NODE", "List the NUMA cells of a node, with their CPUs and huge pages", func(out printer, h *clusterapi.HostHardware) error {
		return listing[clusterapi.Cell]{columns: cellColumns, whole: true}.print(out, h.Cells)
	})
}

func newDeviceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "device", Short: "Offer GPUs and other devices of the hosts to servers",
		Long: "Offer GPUs and other devices of the hosts to servers.\n\n" + clusterAccessHelp,
	}
	list := clusterCommand("list", "List the offered devices of all nodes", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		devices, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListOffers)
		if err != nil {
			return err
		}
		return listing[hostDevice]{columns: offerColumns, whole: true}.print(l.out, devices)
	})
	var req clusterapi.DeviceSelection
	offer := selectionCommand(&req, clusterapi.OfferDevices, "offer", "Offer devices under an alias, or for SR-IOV ports", "Offered")
	offer.Long = `Offers devices, given by a node and their addresses or by --id. A flavor asks for them with the extra
spec pci_passthrough:alias=ALIAS:COUNT, and resources:VGPU=COUNT asks for the alias VGPU. A device's
whole IOMMU group goes to its server, and so do a GPU's other functions.

With --physical-network, the virtual functions of a NIC become ports with the vnic_type direct.`
	offer.Example = `  kilonova device offer node1 41:00.0 --alias gpu
  kilonova device offer --id 10de:2236 --alias gpu
  kilonova device offer node1 18:00.0 --physical-network lan
  kilonova device offer node1 3b:00.0 --alias VGPU --mediated-type nvidia-222`
	offer.Flags().StringVar(&req.MediatedType, "mediated-type", "", "give servers mediated devices of this type, such as virtual GPUs")
	offer.Flags().IntVar(&req.MaxPerCard, "max-per-gpu", 0, "most mediated devices of the type on all functions of a GPU (default: what the GPU holds)")
	offer.MarkFlagsOneRequired("alias", "physical-network")
	withdraw := selectionCommand(&req, clusterapi.WithdrawDevices, "withdraw", "End the offer of devices that no server has", "Withdrew")
	withdraw.Example = `  kilonova device withdraw node1 41:00.0
  kilonova device withdraw --alias gpu`
	release := changeDevicesCommand(&req, clusterapi.ReleaseDevices, "release", "Let storage devices go to any project again", "Released")
	release.Use, release.Args = "release NODE ADDRESS...", cobra.MinimumNArgs(2)
	release.Long = `A storage device that a server has had goes only to servers of the same project, because it may hold their
data. Erase the device, and then release it. This command erases nothing.`
	release.Example = "  kilonova device release node1 5e:00.0"
	cmd.AddCommand(list, offer, withdraw, release)
	return cmd
}

type devicesRoute = clusterapi.Route[clusterapi.DeviceSelection, []hostDevice]

// changeDevicesCommand makes a command that sends a selection of devices, and prints those that changed.
func changeDevicesCommand(req *clusterapi.DeviceSelection, route devicesRoute, verb, short, past string) *cobra.Command {
	return clusterCommand(verb+" [NODE [ADDRESS...]]", short, cobra.ArbitraryArgs, func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if len(args) > 0 {
			req.Node, req.Addresses = args[0], args[1:]
		}
		devices, err := callWith(cmd.Context(), l, route, *req)
		if err != nil {
			return err
		}
		for _, d := range devices {
			with := ""
			if len(d.Companions) > 0 && d.MediatedType+d.PhysicalNetwork == "" {
				with = ", together with " + strings.Join(d.Companions, ", ")
			}
			printLine(l.text, "%s %s of %s (%s)%s.", past, d.Address, d.Node, d.Name, with)
		}
		if len(devices) == 0 {
			printLine(l.text, "%s devices that are no longer in their host.", past)
		}
		return l.out.result(devices)
	})
}

// selectionCommand is changeDevicesCommand with the flags that select devices.
func selectionCommand(req *clusterapi.DeviceSelection, route devicesRoute, verb, short, past string) *cobra.Command {
	cmd := changeDevicesCommand(req, route, verb, short, past)
	cmd.Flags().StringVar(&req.ID, "id", "", "select all devices with this vendor and product, e.g. 10de:2236")
	cmd.Flags().StringVar(&req.Alias, "alias", "", "name under which flavors ask for the devices")
	cmd.Flags().StringVar(&req.PhysicalNetwork, "physical-network", "", "physical network that the NICs are connected to")
	cmd.MarkFlagsMutuallyExclusive("alias", "physical-network")
	return cmd
}
