package vmimport

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

const sectorBytes = 512

var (
	vmdkExtent = regexp.MustCompile(`(?m)^\s*(?:RW|RDONLY|NOACCESS)\s+(\d{1,13})\s+(\w+)(?:\s+"([^"\r\n]*)")?(?:[ \t]+(\d+))?`)
	vmdkParent = regexp.MustCompile(`(?mi)^\s*parentFileNameHint\s*=\s*"[^"]`)
	vmdkCipher = regexp.MustCompile(`(?mi)^\s*(?:encryption\.keySafe|encryptionKeys)\s*=`)
)

func isVMDKDescriptor(head []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(head, "\ufeff \r\n\t"), []byte("# Disk DescriptorFile"))
}

// ParseVMDK reads the text descriptor of a VMDK whose data is in one flat file, as on an ESXi
// datastore. It returns the name of that file and the disk's size.
func ParseVMDK(text []byte) (flat string, size int64, err error) {
	extents := vmdkExtent.FindAllSubmatch(text, 2)
	switch {
	case vmdkCipher.Match(text):
		return "", 0, errors.New("it is encrypted; decrypt it at its source")
	case vmdkParent.Match(text):
		return "", 0, errors.New("it is a snapshot or a linked clone; delete the snapshots or make a full clone at its source")
	case len(extents) == 0:
		return "", 0, errors.New("its VMDK descriptor names no data")
	}
	kind, flat, offset := strings.ToUpper(string(extents[0][2])), string(extents[0][3]), strings.Trim(string(extents[0][4]), "0")
	switch {
	case strings.HasPrefix(kind, "VMFSR"):
		return "", 0, errors.New("it is a raw device mapping; convert it to a virtual disk at its source")
	case len(extents) > 1 || kind != "VMFS" && kind != "FLAT" || offset != "":
		return "", 0, errors.New("its data is not in one flat file; export it as an OVA, or convert it with qemu-img")
	case !filepath.IsLocal(flat) || strings.ContainsAny(flat, `\/:`):
		return "", 0, fmt.Errorf("its VMDK descriptor names %q, which is outside its folder", flat)
	}
	sectors, err := strconv.ParseInt(string(extents[0][1]), 10, 64)
	return flat, sectors * sectorBytes, err
}

// flatVMDK describes the disk of a text descriptor that was found under a name.
func flatVMDK(find func(string) (file, error), descriptor file, name string) (Disk, error) {
	text, err := descriptor.text()
	if err != nil {
		return Disk{}, err
	}
	flat, size, err := ParseVMDK(text)
	if err != nil {
		return Disk{}, err
	}
	if descriptor.member == "" { // The data lies where its descriptor was found.
		name = descriptor.path
	}
	d, err := openDisk(find, filepath.Join(filepath.Dir(name), flat), "raw")
	if err == nil && d.Bytes != size {
		err = fmt.Errorf("%s has %d bytes instead of %d; copy it again", flat, d.Bytes, size)
	}
	d.raw, d.fileBytes = false, 0
	return d, err
}
