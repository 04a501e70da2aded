package image

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// VMDK, as in VMware's "Virtual Disk Format 5.0". The numbers are little-endian. Only disks that are one file
// are accepted: monolithicSparse and streamOptimized.

const (
	vmdkMagic     = "KDMV"
	vmdkSector    = 512
	vmdkMaxDesc   = maxRead
	vmdkGDAtEnd   = 1<<64 - 1
	vmdkNoParent  = "ffffffff"
	vmdkTextProbe = 4 << 10 // bytes of a text that is looked at
	vmdkQEMUDesc  = 20 * vmdkSector
	vmdkHasParent = "it names a parent disk"
)

func lookVMDK(in *inspection) {
	switch {
	case in.has(0, vmdkMagic):
		in.found(VMDK)
		in.checkVMDK()
	case in.isVMDKText():
		in.found(VMDK)
		in.problem("it is a descriptor that names other files")
	}
}

// isVMDKText tells whether the image is a text that QEMU would take for a VMDK: comments and blank lines, and
// then the version.
func (in *inspection) isVMDKText() bool {
	text := in.read(0, int(min(in.info.Size, vmdkTextProbe)))
	if bytes.HasPrefix(bytes.ToLower(text), []byte("# disk descriptorfile")) {
		return true
	}
	for line := range bytes.Lines(text) {
		line = bytes.ToLower(bytes.TrimSpace(line))
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		return bytes.HasPrefix(line, []byte("version=")) && len(line) <= len("version=")+2
	}
	return false
}

func (in *inspection) checkVMDK() {
	b := in.read(0, vmdkSector)
	if b == nil {
		in.problem("its VMDK header is truncated")
		return
	}
	u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
	version, capacity := u32(b[4:]), u64(b[12:])
	descAt, descLen, directory := u64(b[28:]), u64(b[36:]), u64(b[56:])
	if capacity > (1<<63-1)/vmdkSector {
		capacity = (1<<63 - 1) / vmdkSector // far beyond any limit
	}
	in.virtual(capacity * vmdkSector)
	switch {
	case version < 1 || version > 3:
		in.problem("it is VMDK version %d", version)
	case capacity == 0:
		in.problem("it has no disk of its own") // then only the descriptor counts
	case descAt == 0 || descLen == 0:
		in.problem("it has no descriptor")
	case descLen > vmdkMaxDesc/vmdkSector || descAt > uint64(in.info.Size):
		in.beyondEnd("its descriptor is too large or lies beyond its end")
	default:
		in.checkVMDKDescriptor(in.read(descAt*vmdkSector, int(descLen)*vmdkSector))
	}
	if directory == vmdkGDAtEnd {
		b = in.vmdkFooter(b)
	}
	switch {
	case b == nil:
		in.problem("its footer is missing or contradicts its header")
	case u64(b[56:]) > uint64(in.info.Size)/vmdkSector:
		in.beyondEnd("its grain directory lies beyond its end")
	case len(in.info.Problems) > 0 || in.info.VirtualSize > maxVirtualBytes:
	case in.checkVMDKLayout(b) && directory != vmdkGDAtEnd:
		in.checkVMDKGrains(b)
	}
	// QEMU looks for a parent's name in a fixed place, wherever the header says that the descriptor
	// is, and also inside comments (vmdk_parent_open in block/vmdk.c).
	text, _, _ := bytes.Cut(in.read(vmdkSector, int(min(in.info.Size-vmdkSector, vmdkQEMUDesc))), []byte{0})
	if bytes.Contains(text, []byte("parentFileNameHint")) && !slices.Contains(in.info.Problems, vmdkHasParent) {
		in.problem(vmdkHasParent)
	}
	for _, key := range []string{"CID", "parentCID"} { // QEMU needs both in that place (vmdk_read_cid).
		if _, rest, _ := bytes.Cut(text, []byte(key)); len(in.info.Problems) == 0 && !vmdkCID.Match(rest) {
			in.problem("its descriptor has no valid %s", key)
		}
	}
}

// vmdkCID matches what follows the key of a content ID.
var vmdkCID = lazyregexp.New(`^(?s:.)\s*[+-]?[[:xdigit:]]`)

// vmdkFooter returns the copy of the header at the end, which counts instead of the one at the
// beginning. It returns nil unless both describe the same disk and descriptor. They may differ in
// the flags and offsets that a writer knows only at the end, such as those of the two directories.
func (in *inspection) vmdkFooter(header []byte) []byte {
	const footerMarker, endMarker = "\x00\x00\x00\x00\x03\x00\x00\x00", 16
	sectors := (uint64(in.info.Size) + vmdkSector - 1) / vmdkSector // QEMU rounds up, too.
	if sectors < 4 {
		return nil
	}
	b := in.read((sectors-3)*vmdkSector, 2*vmdkSector+endMarker)
	if b == nil || string(b[8:16]) != footerMarker || !isZero(b[2*vmdkSector:]) {
		return nil
	}
	footer := b[vmdkSector : 2*vmdkSector]
	if !bytes.Equal(footer[:8], header[:8]) || !bytes.Equal(footer[12:48], header[12:48]) {
		return nil
	}
	return footer
}

// checkVMDKLayout reports whether QEMU can open a disk with this header or footer.
func (in *inspection) checkVMDKLayout(header []byte) bool {
	const (
		redundant  = 1 << 1  // a flag: there is a second directory
		maxGrain   = 1 << 21 // sectors; QEMU's limit
		maxEntries = 512     // of a grain table
		maxTables  = 1 << 22
	)
	u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
	capacity, grain, perTable := u64(header[12:]), u64(header[20:]), uint64(u32(header[44:]))
	sectors := (uint64(in.info.Size) + vmdkSector - 1) / vmdkSector
	switch {
	case grain == 0 || grain > maxGrain || perTable == 0 || perTable > maxEntries || capacity/(grain*perTable) >= maxTables:
		in.problem("its grains are out of range")
	case u64(header[64:]) > sectors: // where the grains begin
		in.beyondEnd(lostData)
	case u32(header[8:])&redundant != 0 && u64(header[48:]) > sectors:
		in.beyondEnd("its redundant grain directory lies beyond its end")
	default:
		return true
	}
	return false
}

// checkVMDKDescriptor checks the text that says what the disk is made of. A line that is not understood may
// mean anything to another program.
func (in *inspection) checkVMDKDescriptor(text []byte) {
	if text == nil {
		in.beyondEnd("its descriptor lies beyond its end")
		return
	}
	text, _, _ = bytes.Cut(text, []byte{0})
	var kind string
	extents := 0
	for line := range strings.Lines(strings.ToLower(string(text))) {
		line = strings.TrimSpace(line)
		key, value, isField := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.Trim(strings.TrimSpace(value), `"`)
		switch {
		case line == "" || line[0] == '#' || strings.HasPrefix(line, "ddb."):
		case isField && !strings.ContainsAny(key, " \t\""):
			switch {
			case key == "createtype":
				kind += value // twice is neither
			case key == "parentcid" && value != vmdkNoParent, key == "parentfilenamehint":
				in.problem(vmdkHasParent)
			case key == "changetrackpath" && (!strings.HasSuffix(value, "-ctk.vmdk") || strings.ContainsAny(value, `/\:`)):
				// VMware's own name for the file stays in exports, and QEMU does not open it.
				in.problem("it names a change tracking file")
			}
		case isVMDKExtent(line, kind):
			extents++
		default:
			in.problem("its descriptor has a line that is not understood or names another file")
			return
		}
	}
	if kind != "monolithicsparse" && kind != "streamoptimized" {
		in.problem("its VMDK type is neither monolithicSparse nor streamOptimized")
	}
	if extents != 1 {
		in.problem("it has %d extents", extents)
	}
}

// isVMDKExtent tells whether a line describes an extent in this very file: RW, its sectors, SPARSE, and a name
// that is not a path. VMware and VirtualBox mark the extent of a stream-optimized disk RDONLY.
func isVMDKExtent(line, kind string) bool {
	head, rest, ok := strings.Cut(line, `"`)
	name, tail, closed := strings.Cut(rest, `"`)
	fields := strings.Fields(head)
	if !ok || !closed || len(fields) != 3 || strings.TrimSpace(tail) != "" {
		return false
	}
	_, err := strconv.ParseUint(fields[1], 10, 63)
	access := fields[0] == "rw" || fields[0] == "rdonly" && kind == "streamoptimized"
	return access && err == nil && fields[2] == "sparse" && name != "" && !vmdkPath.MatchString(name)
}

// vmdkPath matches a name with a folder, a drive or one of QEMU's protocols. "Disk (C:)" has none.
var vmdkPath = lazyregexp.New(`[/\\]|^[\w+.-]+:\S|^json:`)
