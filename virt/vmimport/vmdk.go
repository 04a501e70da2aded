package vmimport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/kilonova/kilonova/internal/charset"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const sectorBytes = 512

var (
	vmdkExtent = lazyregexp.New(`(?m)^\s*(?:RW|RDONLY|NOACCESS)\s+(\d{1,12})\s+(\w+)(?:\s+"([^"\r\n]*)")?(?:[ \t]+(\d+))?`)
	vmdkAccess = lazyregexp.New(`(?mi)^\s*(?:RW|RDONLY|NOACCESS)\s`)
	vmdk4K     = lazyregexp.New(`(?mi)^\s*(?:ddb\.)?logicalSectorSize\s*=\s*"?4096`)
	vmdkParent = lazyregexp.New(`(?mi)^\s*parentFileNameHint\s*=\s*"[^"]`)
	vmdkCipher = lazyregexp.New(`(?mi)^\s*(?:encryption\.keySafe|encryptionKeys)\s*=`)
)

func isVMDKDescriptor(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte("# Disk DescriptorFile"))
}

// vmdkPart is an extent of a VMDK: a file that holds the next bytes of the disk.
type vmdkPart struct {
	name   string
	bytes  int64
	sparse bool
}

// maxVMDKParts is enough for 8 TiB in files of 2 GiB.
const maxVMDKParts = 4200

var errVMDKLayout = errors.New("its data is not in one flat file; export it as an OVA, or convert it with qemu-img")

// parseVMDKParts reads the text descriptor of a VMDK.
func parseVMDKParts(text []byte) (parts []vmdkPart, _ error) {
	extents := vmdkExtent.FindAllSubmatch(text, maxVMDKParts+1)
	switch {
	case vmdkCipher.Match(text):
		return nil, errors.New("it is encrypted; decrypt it at its source")
	case vmdkParent.Match(text):
		return nil, errors.New("it is a snapshot or a linked clone; delete the snapshots or make a full clone at its source")
	case vmdk4K.Match(text):
		return nil, errors.New("it has sectors of 4096 bytes, and a volume has sectors of 512")
	case len(extents) == 0:
		return nil, errors.New("its VMDK descriptor names no data")
	case len(extents) > maxVMDKParts, len(extents) != len(vmdkAccess.FindAll(text, maxVMDKParts+1)):
		return nil, errors.New("its VMDK descriptor has too many extents, or one that cannot be read")
	}
	for _, extent := range extents {
		kind, name, offset := strings.ToUpper(string(extent[2])), string(extent[3]), strings.Trim(string(extent[4]), "0")
		switch {
		case strings.HasPrefix(kind, "VMFSR"):
			return nil, errors.New("it is a raw device mapping; convert it to a virtual disk at its source")
		case kind != "VMFS" && kind != "FLAT" && kind != "SPARSE" || offset != "":
			return nil, errVMDKLayout
		case !utf8.ValidString(name):
			return nil, errors.New("its VMDK descriptor is not in UTF-8, and declares no other known encoding; save it as UTF-8")
		case !filepath.IsLocal(name) || strings.ContainsAny(name, `\/:`):
			return nil, fmt.Errorf("its VMDK descriptor names %q, which is outside its folder", name)
		}
		parts = append(parts, vmdkPart{name, number(string(extent[1])) * sectorBytes, kind == "SPARSE"})
	}
	return parts, nil
}

// ParseVMDK reads the text descriptor of a VMDK whose data is in one flat file, as on an ESXi
// datastore. It returns the name of that file and the disk's size.
func ParseVMDK(descriptor []byte) (flat string, size int64, err error) {
	parts, err := parseVMDKParts(charset.ToUTF8(descriptor))
	if err != nil || len(parts) > 1 || parts[0].sparse {
		return "", 0, cmp.Or(err, errVMDKLayout)
	}
	return parts[0].name, parts[0].bytes, nil
}

// describedVMDK describes the disk of a text descriptor that was found under a name.
func describedVMDK(find func(string) (file, error), descriptor file, name string) (Disk, error) {
	text, err := descriptor.text()
	if err != nil {
		return Disk{}, err
	}
	parts, err := parseVMDKParts(text)
	if err != nil {
		return Disk{}, err
	}
	if descriptor.member == "" { // The data lies where its descriptor was found.
		name = descriptor.path
	}
	beside := func(part string) (file, error) {
		path := filepath.Join(filepath.Dir(name), part)
		if descriptor.member == "" {
			if _, found := resolved(path); !found { // A namesake in another folder belongs to another disk.
				return file{}, fmt.Errorf("%q is not beside the descriptor %s; copy it there", part, descriptor)
			}
		}
		return find(path)
	}
	if len(parts) > 1 || parts[0].sparse {
		return splitVMDK(beside, descriptor, parts)
	}
	d, err := openDisk(beside, parts[0].name, "raw")
	if err == nil {
		err = parts[0].checkSize(d.Bytes)
	}
	d.raw, d.fileBytes = false, 0
	return d, err
}

func (p vmdkPart) checkSize(bytes int64) error {
	if bytes != p.bytes {
		return fmt.Errorf("%s has %d bytes instead of %d; copy it again", p.name, bytes, p.bytes)
	}
	return nil
}
