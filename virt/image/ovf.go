package image

import (
	"net/url"
	"path"
	"slices"

	"github.com/kilonova/kilonova/internal/ovf"
)

// readOVF returns the descriptor of an OVA, and the directory to which its references are relative.
func readOVF(files ovaFiles) (*ovf.Envelope, string, error) {
	names := files.named(".ovf")
	if len(names) != 1 {
		return nil, "", refuse("the OVA has %d OVF descriptors instead of one", len(names))
	}
	text, err := files.text(names[0])
	if err != nil {
		return nil, "", err
	}
	e, err := ovf.Parse(text)
	if err != nil {
		return nil, "", refuse("the OVA's descriptor %.100q is not valid XML (%.100v)", names[0], err)
	}
	return e, path.Dir(names[0]), nil
}

// locateInOVA returns the name in the OVA of a file that the descriptor refers to.
func locateInOVA(f ovf.File, files ovaFiles, dir string) (string, error) {
	href := f.Href
	if unescaped, err := url.PathUnescape(href); err == nil && files[path.Join(dir, href)] == nil {
		href = unescaped
	}
	name, inDomain := path.Join(dir, href), path.Join("images", href)
	switch {
	case !staysInside(href):
		return "", refuse("the OVA's descriptor refers to %.100q, which is outside of the OVA", f.Href)
	case f.Split:
		return "", refuse("%.100q in the OVA is split into chunks, which is not supported", f.Href)
	case files[name] == nil && files[inDomain] != nil: // oVirt's appliances have the layout of an export domain.
		return inDomain, nil
	}
	return name, nil
}

// ovaDiskName returns the name of the only disk of an OVA that has content.
func ovaDiskName(e *ovf.Envelope, files ovaFiles, dir string) (string, error) {
	disks := files.named(".vmdk", ".vhd", ".vhdx", ".vdi", ".qcow2", ".img", ".raw")
	filled := slices.DeleteFunc(slices.Clone(e.Disks), func(d ovf.Disk) bool { return d.File == "" && d.Parent == "" })
	var listed string
	for _, f := range e.Files {
		name, err := locateInOVA(f, files, dir)
		switch {
		case err != nil:
			return "", err
		case len(filled) != 1:
		case filled[0].File != f.ID && filled[0].File != f.Href:
			if path.Ext(name) == ".img" { // a floppy, not a disk
				disks = slices.DeleteFunc(disks, func(d string) bool { return d == name })
			}
		case files[name] == nil:
			return "", refuse("the OVA lacks its disk %.100q: it may be truncated", f.Href)
		default:
			listed = name
		}
	}
	if listed != "" && !slices.Contains(disks, listed) {
		disks = append(disks, listed)
	}
	switch n := max(len(disks), len(filled)); {
	case n > 1:
		return "", refuse("the OVA has %d disks, and an image holds only one: extract them and upload each", n)
	case len(disks) == 0:
		return "", refuse("the OVA has no disk")
	case len(filled) == 1 && filled[0].Parent != "":
		return "", refuse("the OVA's disk depends on a parent disk")
	}
	return disks[0], nil
}
