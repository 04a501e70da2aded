package image

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Kind names a kind of file that is not a disk, in words that fit into a message for users.
type Kind string

// The kinds that Inspect recognizes.
const (
	Gzip  Kind = "a gzip archive"
	XZ    Kind = "an xz archive"
	Bzip2 Kind = "a bzip2 archive"
	Zstd  Kind = "a zstd archive"
	OVA   Kind = "an OVA"

	lz4Archive  Kind = "an lz4 archive"
	zipArchive  Kind = "a zip archive"
	sevenZip    Kind = "a 7z archive"
	rarArchive  Kind = "a RAR archive"
	tarArchive  Kind = "a tar archive"
	htmlPage    Kind = "an HTML page"
	ovfDocument Kind = "an OVF descriptor"
	xmlDocument Kind = "an XML document"
	jsonText    Kind = "a JSON document"
	lfsPointer  Kind = "a Git LFS pointer"
)

// compressed reports whether the kind is a single compressed file that an Unpacker can read.
func (k Kind) compressed() bool { return slices.Contains([]Kind{Gzip, XZ, Bzip2, Zstd}, k) }

// document reports whether the kind is text, which is never a disk, a kernel or a ramdisk.
func (k Kind) document() bool {
	return slices.Contains([]Kind{htmlPage, ovfDocument, xmlDocument, jsonText, lfsPointer}, k)
}

// advice says what a user can do with a file of this kind.
func (k Kind) advice() string {
	switch {
	case k.compressed():
		return "unpack it first, or declare container format compressed"
	case k == OVA:
		return "extract its disk first, or declare container format ova"
	case k == ovfDocument:
		return "upload the disk that it describes"
	case k.document():
		return "the download probably failed"
	}
	return "extract the disk first"
}

const (
	textProbe = 1 << 10  // bytes that decide whether a file is text
	maxJSON   = 64 << 10 // bytes of the largest file that is recognized as JSON
	peekInput = 2 << 20  // bytes of an archive that are read to see how its content begins
)

// lookKind recognizes files that people mistake for disks. It runs after the checks for disk
// formats, and says nothing about a file that one of them has recognized. A tar archive is the
// exception, because the files in it can put any mark in any place.
func lookKind(in *inspection) {
	if in.isTar() && !slices.Contains(in.info.Formats, ISO) {
		in.info.Kind = in.archiveKind()
		return
	}
	if slices.ContainsFunc(in.info.Formats, func(f Format) bool { return f != Ramdisk }) {
		return
	}
	kind := in.archiveKind()
	switch {
	case kind == "":
		kind = in.documentKind()
	case kind.compressed() && in.holdsBootFile(kind):
		return
	}
	in.info.Kind = kind
}

func (in *inspection) archiveKind() Kind {
	if in.isTar() {
		if hasOVF(io.NewSectionReader(in.r, 0, in.info.Size)) {
			return OVA
		}
		return tarArchive
	}
	for _, m := range []struct {
		magic string
		kind  Kind
	}{
		{"\x1f\x8b\x08", Gzip}, {"\xfd7zXZ\x00", XZ}, {"\x28\xb5\x2f\xfd", Zstd},
		{"\x50\x2a\x4d\x18", Zstd}, // the skippable frame with which pzstd begins
		{"\x04\x22\x4d\x18", lz4Archive}, {"PK\x03\x04", zipArchive}, {"7z\xbc\xaf\x27\x1c", sevenZip},
		{"Rar!\x1a\x07", rarArchive},
	} {
		if in.has(0, m.magic) {
			return m.kind
		}
	}
	if in.has(0, "BZh") && in.has(4, "1AY&SY") {
		return Bzip2
	}
	return ""
}

// archiveKindOf recognizes an archive by its first bytes.
func archiveKindOf(head []byte) Kind {
	return (&inspection{r: bytes.NewReader(head), info: Info{Size: int64(len(head))}}).archiveKind()
}

func (in *inspection) isTar() bool { return in.has(257, "ustar\x00") || in.has(257, "ustar  \x00") }

// holdsBootFile reports whether a compressed file is a ramdisk or a kernel. Those are used without
// being unpacked, and are often declared raw.
func (in *inspection) holdsBootFile(kind Kind) bool {
	r, err := decompress(kind, io.NewSectionReader(in.r, 0, min(in.info.Size, peekInput)))
	if err != nil {
		return false
	}
	defer r.Close()
	head := make([]byte, textProbe)
	n, _ := io.ReadFull(r, head) // A damaged archive is judged by what it gave.
	inner := &inspection{r: bytes.NewReader(head), info: Info{Size: int64(n)}}
	lookPartitions(inner)
	if len(inner.info.Formats) > 0 || inner.isTar() {
		return false
	}
	lookKernel(inner)
	return len(inner.info.Formats) > 0 || inner.has(0, "070701") || inner.has(0, "070702")
}

// documentKind recognizes what a web server sends in place of a file.
func (in *inspection) documentKind() Kind {
	// A character that the probe cuts in two makes no difference.
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), in.read(0, int(min(in.info.Size, textProbe))))
	text = bytes.ToLower(bytes.TrimSpace(text))
	mentions := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return bytes.Contains(text, []byte(w)) })
	}
	switch {
	case len(text) == 0 || bytes.IndexByte(text, 0) >= 0:
		return ""
	case bytes.HasPrefix(text, []byte("version https://git-lfs")):
		return lfsPointer
	case text[0] == '{' && in.info.Size <= maxJSON && json.Valid(in.read(0, int(in.info.Size))):
		return jsonText
	case text[0] != '<':
		return ""
	case mentions("<envelope", ":envelope"):
		return ovfDocument
	case mentions("<!doctype html", "<html", "<head", "<body", "<title", "<script", "<meta ", "<h1>"):
		return htmlPage
	case mentions("<?xml", "<error>"):
		return xmlDocument
	case bytes.HasPrefix(text, []byte("<!--")):
		return htmlPage
	}
	return ""
}
