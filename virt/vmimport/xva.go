package vmimport

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

// The fields of XAPI's records that are read, or that are its own bookkeeping.
var (
	knownXenField = anyOf(`uuid name_.* (allowed|current)_operations other_config .*metrics power_state .*version is_.* memory_.* VCPUs_(max|at_startup)
		actions_after_.* consoles VIFs VBDs VTPMs HVM_.* PV_.* platform dom(id|arch|ain_type) last_boot.* recommendations xenstore_data
		.*snapshot.* parent children resident_on affinity suspend_.* bios_strings NVRAM reference_label requires_reboot pending_guidances.*
		VM VDI device userdevice bootable mode type unpluggable empty currently_attached status_.* runtime_properties storage_lock
		qos_supported_algorithms network MAC.*`)
	knownXenPlatform = anyOf(`acpi apic pae nx hpet vga videoram device.(id|model) viridian.* cores-per-socket secureboot nic_type vtpm acpi_laptop_slate`)
	xenDefault       = anyOf(`.*=(0|false|None|OpaqueRef:NULL)? MTU=1500 locking_mode=(network_default|unlocked|disabled)`)
)

// xenRecord is a struct of XML-RPC: its <value> elements by name.
type xenRecord map[string]*xmltree.Element

func newXenRecord(value *xmltree.Element) xenRecord {
	r := xenRecord{}
	for _, member := range value.Child("struct").Children() {
		r[member.Value("name")] = member.Child("value")
	}
	return r
}

// text returns a scalar, which may be wrapped in an element that names its type.
func (r xenRecord) text(name string) string {
	if typed := r[name].Children(); len(typed) > 0 {
		return typed[0].Value()
	}
	return r[name].Value()
}

func (r xenRecord) passOver(m *Machine, prefix string, known func(string) bool) {
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if !known(name) && (!xenDefault(name+"="+r.text(name)) || len(r[name].All("value")) > 0) {
			m.PassOver(prefix + name)
		}
	}
}

// xvaReader makes machines of the records in ova.xml.
type xvaReader struct {
	records map[string]xenRecord      // by reference
	devices map[[2]string][]xenRecord // by their machine's reference and their class
	open    func(reference string, size int64) (Disk, error)
}

// parseXVA reads the ova.xml of an export of XCP-ng or XenServer.
func parseXVA(text []byte, open func(reference string, size int64) (Disk, error)) (all []*Machine, _ error) {
	root, err := xmltree.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("the XVA's descriptor is not valid XML: %w", err)
	}
	r := xvaReader{map[string]xenRecord{}, map[[2]string][]xenRecord{}, open}
	var machines []string
	for _, value := range newXenRecord(root)["objects"].Child("array", "data").Children() {
		object := newXenRecord(value)
		record := newXenRecord(object["snapshot"])
		owner := [2]string{record.text("VM"), object.text("class")}
		r.records[object.text("id")], r.devices[owner] = record, append(r.devices[owner], record)
		if object.text("class") == "VM" {
			machines = append(machines, object.text("id"))
		}
	}
	// A snapshot that is exported without its machine stands for it.
	exported := len(machines)
	machines = slices.DeleteFunc(machines, func(id string) bool { return exported > 1 && isOn(r.records[id].text("is_a_snapshot")) })
	if len(machines) == 0 || len(machines) > maxDevices {
		return nil, fmt.Errorf("the XVA has %d virtual machines", len(machines))
	}
	var total totals
	sum := sha256.Sum256(text)
	for _, id := range machines {
		m := xenMachine(r.records[id])
		m.ID = "xva " + cmp.Or(m.UUID, fmt.Sprintf("%x %s", sum, id))
		if exported > len(machines) {
			m.Warn("Its snapshots are left behind. Only its current state is imported.")
		}
		r.readDisks(m, id)
		r.readNICs(m, id)
		if err := total.add(m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	SeparateNetworks(all...)
	return all, nil
}

func xenMachine(vm xenRecord) *Machine {
	platform, boot := newXenRecord(vm["platform"]), newXenRecord(vm["HVM_boot_params"])
	template := vm.text("reference_label") + newXenRecord(vm["other_config"]).text("base_template_name")
	m := &Machine{
		Name: vm.text("name_label"), VCPUs: number(vm.text("VCPUs_at_startup")), CoresPerSocket: number(platform.text("cores-per-socket")),
		MemoryMiB: cmp.Or(number(vm.text("memory_dynamic_max")), number(vm.text("memory_static_max"))) >> 20,
		UEFI:      boot.text("firmware") == "uefi", SecureBoot: isOn(platform.text("secureboot")),
		TPM:      len(vm["VTPMs"].All("value")) > 0 || isOn(platform.text("vtpm")),
		Windows:  strings.Contains(strings.ToLower(template), "windows") || platform.text("device_id") == "0002",
		Running:  vm.text("power_state") == "Suspended",
		Platform: Platform{Chipset: I440FX, UUID: vm.text("uuid"), Serial: newXenRecord(vm["bios_strings"]).text("system-serial-number")},
	}
	if isOn(newXenRecord(vm["other_config"]).text("auto_poweron")) {
		m.Autostart = "auto_poweron in other-config"
	}
	if len(newXenRecord(vm["NVRAM"])) > 0 {
		m.UEFIVariables = xvaDescriptor
	}
	if m.TPM {
		m.TPMState = "the one in " + xvaDescriptor
	}
	if kind := vm.text("domain_type"); strings.HasPrefix(kind, "pv") || kind != "hvm" && vm.text("HVM_boot_policy") == "" {
		m.Refuse("It is a paravirtual Xen guest, which may have no boot loader. Convert it to HVM first.")
	}
	if m.UEFI && platform.text("secureboot") == "auto" { // Its pool decides.
		m.PassOver("platform:secureboot")
	}
	m.Warn("Emulated devices replace Xen's, so /dev/xvda becomes /dev/sda. Before the export, remove Xen's guest tools from Windows.")
	m.readBootKinds(strings.Split(boot.text("order"), ""), "c")
	vm.passOver(m, "", knownXenField)
	platform.passOver(m, "platform:", knownXenPlatform)
	return m
}

// sorted returns a machine's devices of a class, in the order of a numeric field.
func (r xvaReader) sorted(machine, class, field string) []xenRecord {
	return slices.SortedStableFunc(slices.Values(r.devices[[2]string{machine, class}]), func(a, b xenRecord) int {
		return cmp.Compare(number(a.text(field)), number(b.text(field)))
	})
}

// readDisks gives the disks the controller that Xen emulates for a guest without its drivers.
func (r xvaReader) readDisks(m *Machine, id string) {
	controller := IDE
	if m.UEFI {
		controller = NVMe
	}
	for _, vbd := range r.sorted(id, "VBD", "userdevice") {
		vdi := r.records[vbd.text("VDI")]
		if !strings.EqualFold(vbd.text("type"), "Disk") {
			m.LeaveMedium(vdi.text("name_label"))
			continue
		}
		name := cmp.Or(vbd.text("device"), vbd.text("userdevice"))
		d, err := r.open(vbd.text("VDI"), number(vdi.text("virtual_size")))
		if isOn(vdi.text("sharable")) {
			err = errors.New("it is shared with other machines")
		}
		if vbd.text("mode") == "RO" {
			m.PassOver("the write protection of disk " + name)
		}
		vbd.passOver(m, "VBD:", knownXenField)
		m.addDisk(name, controller, d, err)
	}
}

func (r xvaReader) readNICs(m *Machine, id string) {
	model := cmp.Or(newXenRecord(r.records[id]["platform"]).text("nic_type"), "netfront")
	for _, vif := range r.sorted(id, "VIF", "device") {
		network := r.records[vif.text("network")]
		mode := vif.text("locking_mode")
		if mode == "network_default" {
			mode = network.text("default_locking_mode")
		}
		m.NICs = append(m.NICs, NIC{
			MAC: vif.text("MAC"), Model: model, LinkDown: mode == "disabled",
			Network: network.text("name_label"), NetworkID: cmp.Or(network.text("uuid"), vif.text("network")),
		})
		vif.passOver(m, "VIF:", knownXenField)
	}
}
