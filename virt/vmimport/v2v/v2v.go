// Package v2v adapts a guest to virtio devices with virt-v2v, and keeps the names by which Linux knows
// its NICs and disks.
//
// The source is only read. The programs write to overlays on read-only exports of its disks, and
// Convert returns their changes only if all have succeeded. The guest's file systems are mounted only
// in libguestfs' VM. The programs have no network, and run as a user who owns nothing else.
//
// Package v2vtest has stand-ins for the programs.
package v2v

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/virt/vmimport"
)

const (
	program     = "virt-v2v-in-place"
	maxWarnings = 20
)

// Options says what to convert. The machine must be off.
type Options struct {
	*vmimport.Machine
	MACs      []string // that its NICs have here
	Serials   []string // that its disks have here
	Addresses []StaticAddress
	TempDir   string
	Step      func(text string) // is told what begins
}

// Devices are those that a converted guest has drivers for.
type Devices struct {
	Disk   vmimport.Controller
	NIC    string
	I440FX bool // the guest is too old for q35
}

// Result is a finished conversion. The caller calls Close.
type Result struct {
	Devices
	Notes []string

	// Changes has the new content of each disk in the ranges of its Data, which may include zeros. It
	// must not be read elsewhere.
	Changes []*vmimport.Content
}

// Close frees the space of the changes.
func (r *Result) Close() {
	for _, c := range r.Changes {
		_ = c.Close() // The file has no name any more.
	}
}

// Check refuses a machine that this host cannot convert.
func Check(m *vmimport.Machine, tempDir string) {
	var missing []string
	for _, need := range [][2]string{{program, "virt-v2v"}, {"nbdkit", "nbdkit"}, {"guestfish", "guestfish"}, {"qemu-img", "qemu-utils"}} {
		if _, err := exec.LookPath(need[0]); err != nil {
			missing = append(missing, need[1])
		}
	}
	host, _ := os.Hostname()
	switch {
	case runtime.GOARCH != "amd64":
		m.Refuse("A conversion runs the guest's own programs, so it needs an x86-64 host.")
	case len(missing) > 0:
		m.Refuse("A conversion needs these packages on %s: %s.", host, strings.Join(missing, ", "))
	default:
		if err := trySandbox(tempDir); err != nil {
			m.Refuse("A conversion cannot run on %s: %v.", host, err)
		}
	}
	if slices.ContainsFunc(m.Disks, func(d vmimport.Disk) bool { return d.SectorBytes > 512 }) {
		m.Refuse("virt-v2v cannot read a disk whose sectors have more than 512 bytes.")
	}
	if !m.Windows {
		return
	}
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	if !exists(cmp.Or(os.Getenv("VIRTIO_WIN"), "/usr/share/virtio-win")) {
		m.Refuse("Converting Windows needs its virtio drivers on %s, as /usr/share/virtio-win/virtio-win.iso or where VIRTIO_WIN says.", host)
	}
	if tools := cmp.Or(os.Getenv("VIRT_TOOLS_DATA_DIR"), "/usr/share/virt-tools"); !exists(tools+"/rhsrvany.exe") && !exists(tools+"/pvvxsvc.exe") {
		m.Refuse("Converting Windows needs %s/rhsrvany.exe on %s. Debian 13 has it in the package rhsrvany.", tools, host)
	}
}

// Convert converts a machine. It times out only without progress.
func Convert(ctx context.Context, o Options) (_ *Result, err error) {
	s, err := newSandbox(ctx, o.TempDir)
	if err != nil {
		return nil, err
	}
	r := &Result{}
	defer func() {
		if err = errors.Join(s.close(), err); err != nil { // A guest's tools may ignore a failed read.
			r.Close()
		}
	}()
	for i, d := range o.Disks {
		if err := s.addOverlay(i, d); err != nil {
			return nil, fmt.Errorf("disk %s: %w", d.Name, err)
		}
	}
	if !o.Windows { // This comes first, so that virt-v2v gives the new file its SELinux label.
		o.Step("Keeping the names of NICs and disks")
		if r.Notes, err = s.keepNames(o); err != nil {
			return nil, err
		}
	}
	if err := s.convert(o, r); err != nil {
		return nil, err
	}
	for i, d := range o.Disks {
		changes, err := s.changes(i, d.Bytes)
		if err != nil {
			return nil, fmt.Errorf("read the changes of disk %s: %w", d.Name, err)
		}
		r.Changes = append(r.Changes, changes)
	}
	return r, nil
}

func (s *sandbox) convert(o Options, r *Result) error {
	// From the former buses, virt-v2v knows which device names to replace in the guest's fstab.
	buses := map[vmimport.Controller]string{vmimport.VirtioBlock: "virtio", vmimport.IDE: "ide", vmimport.SATA: "sata"}
	domain := "<domain type='kvm'><name>guest</name><devices>"
	for i, d := range o.Disks {
		domain += fmt.Sprintf("<disk type='file' device='disk'><driver type='qcow2'/><source file='%s'/><target bus='%s'/></disk>",
			html.EscapeString(filepath.Join(s.dir, overlayName(i))), cmp.Or(buses[d.Controller], "scsi"))
	}
	if err := s.write("guest.xml", domain+"</devices></domain>"); err != nil {
		return err
	}
	// Only the verbose output names the devices. Releases 2.2 and 2.6 write no description of the result.
	args := []string{program, "--verbose", "--machine-readable=stream:stderr", "--root", "single", "-i", "libvirtxml", "guest.xml"}
	for _, a := range o.Addresses {
		args = append(args, "--mac", a.option)
	}
	var failure string
	err := s.talk(args, func(in io.WriteCloser, lines *bufio.Scanner) {
		for in.Close(); lines.Scan(); {
			failure = cmp.Or(r.readLine(lines.Text(), o.Step), failure)
		}
	})
	switch {
	case err != nil && failure != "":
		return fmt.Errorf("virt-v2v: %s", failure)
	case err == nil && (r.Disk == "" || r.NIC == ""):
		return errors.New("virt-v2v has not said which devices the guest can use")
	}
	return err
}

// readLine takes in a line of virt-v2v's output, and returns the error that it reports.
func (r *Result) readLine(line string, step func(string)) (failure string) {
	_, capability, _ := strings.Cut(line, "gcaps_") // It may follow an unfinished line of the VM's console.
	switch key, value, _ := strings.Cut(capability, " = "); key {
	case "block_bus":
		r.Disk = map[string]vmimport.Controller{"virtio-blk": vmimport.VirtioBlock, "virtio-scsi": vmimport.VirtioSCSI, "ide": vmimport.IDE}[value]
	case "net_bus":
		r.NIC = map[string]string{"virtio-net": "virtio", "e1000": "e1000", "rtl8139": "rtl8139"}[value]
	case "machine", "virtio_1_0":
		r.I440FX = r.I440FX || value == "i440fx" || value == "false"
	}
	var said struct{ Message, Type string }
	if at := strings.Index(line, `{ "message"`); at < 0 || json.Unmarshal([]byte(line[at:]), &said) != nil {
		return ""
	}
	switch text := fmt.Sprintf("%.600s", strings.Join(strings.Fields(said.Message), " ")); {
	case said.Type == "error":
		return text
	case said.Type == "message":
		step(text)
	case strings.HasPrefix(text, "fstrim"), strings.Contains(text, "builder.log"), strings.Contains(text, `"debug: "`): // Trims and debug logs are not needed.
	case said.Type == "warning" && len(r.Notes) < maxWarnings:
		r.Notes = append(r.Notes, "virt-v2v warns: "+text)
	}
	return ""
}
