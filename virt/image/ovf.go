package image

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
)

// ovfEnvelope holds the parts of an OVF descriptor that say where the disk is and how it boots.
type ovfEnvelope struct {
	files []ovfFile
	disks []ovfDisk // without the empty disks, which have no file

	uefi, secureBoot bool
}

type ovfFile struct{ id, href, chunkSize string }

type ovfDisk struct{ file, parent string }

// ovfElement is an open element of a descriptor.
type ovfElement xml.StartElement

// attr returns the value of an attribute, whatever its namespace and case.
func (e ovfElement) attr(name string) string {
	for _, a := range e.Attr {
		if strings.EqualFold(a.Name.Local, name) {
			return a.Value
		}
	}
	return ""
}

// maxOVFDepth limits the nesting of elements. Real descriptors have fewer than 20 levels.
const maxOVFDepth = 200

// readOVF returns the descriptor of an OVA, and the directory to which its references are relative.
func readOVF(files ovaFiles) (*ovfEnvelope, string, error) {
	names := files.named(".ovf")
	if len(names) != 1 {
		return nil, "", refuse("the OVA has %d OVF descriptors instead of one", len(names))
	}
	text, err := files.text(names[0])
	if err != nil {
		return nil, "", err
	}
	// Descriptors that declare another encoding use ASCII for what is read here.
	d := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("?"))))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	var e ovfEnvelope
	if err := e.read(d); err != nil {
		return nil, "", refuse("the OVA's descriptor %.100q is not valid XML (%.100v)", names[0], err)
	}
	return &e, path.Dir(names[0]), nil
}

// read finds elements by their own name and their parent's, because the sections above them differ
// between versions of OVF and between the programs that write it.
func (e *ovfEnvelope) read(d *xml.Decoder) error {
	open := []ovfElement{{}}
	var text []byte
	for {
		token, err := d.Token()
		if err != nil {
			return err
		}
		switch token := token.(type) {
		case xml.StartElement:
			if open, text = append(open, ovfElement(token)), text[:0]; len(open) > maxOVFDepth {
				return errors.New("its elements are nested too deeply")
			}
		case xml.CharData:
			text = append(text, token...)
		case xml.EndElement:
			last := len(open) - 1
			e.noteStorage(open[last-1], open[last])
			e.noteFirmware(open[last-1], open[last], strings.ToLower(string(bytes.TrimSpace(text))))
			if open, text = open[:last], text[:0]; last == 1 {
				return nil
			}
		}
	}
}

func (e *ovfEnvelope) noteStorage(parent, el ovfElement) {
	switch parent.Name.Local + ">" + el.Name.Local {
	case "References>File":
		e.files = append(e.files, ovfFile{el.attr("id"), el.attr("href"), el.attr("chunkSize")})
	case "DiskSection>Disk", "Section>Disk":
		if disk := (ovfDisk{el.attr("fileRef"), el.attr("parentRef")}); disk != (ovfDisk{}) {
			e.disks = append(e.disks, disk)
		}
	}
}

// noteFirmware reads the vendors' extensions that name the firmware. The standard has no field for
// it. The element's text is in lower case.
func (e *ovfEnvelope) noteFirmware(parent, el ovfElement, text string) {
	switch el.Name.Local {
	case "Config", "ExtraConfig": // VMware
		e.noteSetting(el.attr("key"), el.attr("value"))
	case "Firmware": // VirtualBox: EFI, EFI32, EFI64 or EFIDUAL
		e.noteSetting("firmware", el.attr("type"))
		e.noteSetting("secureboot", el.attr("secureBootEnabled"))
	case "BiosType": // oVirt and RHV: 0 and 1 are SeaBIOS
		e.uefi = e.uefi || text == "2" || text == "3"
		e.secureBoot = e.secureBoot || text == "3"
	case "VirtualSystemType", "VirtualSystemSubType": // Hyper-V's generation 2
		e.uefi = e.uefi || text == "microsoft:hyper-v:subtype:2"
	case "Value": // XenServer, with settings such as "firmware=uefi;order=cd"
		if parent.Name.Local == "VirtualSystemOtherConfigurationData" {
			for setting := range strings.SplitSeq(text, ";") {
				key, value, _ := strings.Cut(setting, "=")
				e.noteSetting(key, value)
			}
		}
	}
}

func (e *ovfEnvelope) noteSetting(key, value string) {
	value = strings.ToLower(strings.TrimSpace(value))
	switch strings.ToLower(strings.TrimSpace(key)) {
	case "firmware":
		e.uefi = e.uefi || strings.HasPrefix(value, "efi") || value == "uefi"
	case "uefi.secureboot.enabled", "bootoptions.efisecurebootenabled", "secureboot":
		e.secureBoot = e.secureBoot || value == "true" || value == "1"
	}
}

// locate returns the name in the OVA of a file that the descriptor refers to.
func (f ovfFile) locate(files ovaFiles, dir string) (string, error) {
	href := f.href
	if unescaped, err := url.PathUnescape(href); err == nil && files[path.Join(dir, href)] == nil {
		href = unescaped
	}
	name, inDomain := path.Join(dir, href), path.Join("images", href)
	switch {
	case !staysInside(href):
		return "", refuse("the OVA's descriptor refers to %.100q, which is outside of the OVA", f.href)
	case f.chunkSize != "":
		return "", refuse("%.100q in the OVA is split into chunks, which is not supported", f.href)
	case files[name] == nil && files[inDomain] != nil: // oVirt's appliances have the layout of an export domain.
		return inDomain, nil
	}
	return name, nil
}

// diskName returns the name of the only disk of an OVA that has content.
func (e *ovfEnvelope) diskName(files ovaFiles, dir string) (string, error) {
	disks := files.named(".vmdk", ".vhd", ".vhdx", ".vdi", ".qcow2", ".img", ".raw")
	var listed string
	for _, f := range e.files {
		name, err := f.locate(files, dir)
		switch {
		case err != nil:
			return "", err
		case len(e.disks) != 1:
		case e.disks[0].file != f.id && e.disks[0].file != f.href:
			if path.Ext(name) == ".img" { // a floppy, not a disk
				disks = slices.DeleteFunc(disks, func(d string) bool { return d == name })
			}
		case files[name] == nil:
			return "", refuse("the OVA lacks its disk %.100q: it may be truncated", f.href)
		default:
			listed = name
		}
	}
	if listed != "" && !slices.Contains(disks, listed) {
		disks = append(disks, listed)
	}
	switch n := max(len(disks), len(e.disks)); {
	case n > 1:
		return "", refuse("the OVA has %d disks, and an image holds only one: extract them and upload each", n)
	case len(disks) == 0:
		return "", refuse("the OVA has no disk")
	case len(e.disks) == 1 && e.disks[0].parent != "":
		return "", refuse("the OVA's disk depends on a parent disk")
	}
	return disks[0], nil
}
