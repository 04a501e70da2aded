package image

import (
	"archive/tar"
	"crypto/sha1" // Older appliances use it in their manifests.
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/charset"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// An OVA is a tar archive with an OVF descriptor, an optional manifest, and the files that the
// descriptor refers to (DMTF DSP0243, "Open Virtualization Format Specification"). Its files are read
// in place, so their names never become paths on this machine.

const (
	maxOVAFiles = 64
	maxOVAName  = 1024    // bytes of a path, which is joined with each name in the descriptor
	maxOVAText  = 4 << 20 // bytes of a descriptor or a manifest
)

// ovaFiles holds the content of an OVA's files, by their cleaned names.
type ovaFiles map[string]*io.SectionReader

// hasOVF reports whether a tar archive has a descriptor, as far as it can be read.
func hasOVF(r *io.SectionReader) bool {
	archive := tar.NewReader(r)
	for range maxOVAFiles {
		h, err := archive.Next()
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) {
			return false
		}
		if strings.EqualFold(path.Ext(h.Name), ".ovf") {
			return true
		}
	}
	return false
}

// ListOVA returns the files of an OVA by their cleaned names. It refuses links, and paths that lead
// outside the archive.
func ListOVA(ova *io.SectionReader) (map[string]*io.SectionReader, error) { return listOVA(ova) }

// listOVA returns the files of an OVA.
func listOVA(ova *io.SectionReader) (ovaFiles, error) {
	r := io.NewSectionReader(ova, 0, ova.Size())
	archive, files := tar.NewReader(r), ovaFiles{}
	for range maxOVAFiles + 1 {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return files, nil
		case err != nil && !errors.Is(err, tar.ErrInsecurePath):
			return nil, damaged(OVA, err)
		}
		name := path.Clean(h.Name)
		switch {
		case len(name) > maxOVAName:
			return nil, refuse("the OVA has a path of more than %d bytes", maxOVAName)
		case !staysInside(h.Name):
			return nil, refuse("the OVA has the path %.100q, which leads outside of it", h.Name)
		case h.Typeflag == tar.TypeDir, h.Typeflag == tar.TypeXGlobalHeader, strings.HasPrefix(path.Base(name), "._"):
			continue // macOS stores a file's attributes in a second file whose name begins with "._".
		case h.Typeflag != tar.TypeReg || h.PAXRecords["GNU.sparse.major"]+h.PAXRecords["GNU.sparse.map"] != "":
			return nil, refuse("%.100q in the OVA is a link or a special or sparse file", h.Name)
		case files[name] != nil:
			return nil, refuse("the OVA has two files named %.100q", name)
		}
		at, _ := r.Seek(0, io.SeekCurrent) // It cannot fail.
		if h.Size > r.Size()-at {
			return nil, damaged(OVA, io.ErrUnexpectedEOF)
		}
		files[name] = io.NewSectionReader(ova, at, h.Size)
	}
	return nil, refuse("the OVA has more than %d files", maxOVAFiles)
}

// staysInside reports whether a name in an OVA is a relative path that does not leave it.
func staysInside(name string) bool {
	name = strings.ReplaceAll(name, `\`, "/")
	return filepath.IsLocal(name) && !strings.Contains(name, ":/")
}

// named returns the sorted names that end in one of the extensions.
func (f ovaFiles) named(extensions ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(name string) bool {
		return !slices.Contains(extensions, path.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz")))
	})
}

// text reads a small file, and converts it to UTF-8.
func (f ovaFiles) text(name string) ([]byte, error) {
	r := f[name]
	if r.Size() > maxOVAText {
		return nil, refuse("%.100q in the OVA is larger than %d MiB", name, maxOVAText>>20)
	}
	b, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	return charset.ToUTF8(b), err
}

var (
	// manifestLine matches a line such as "SHA256(disk.vmdk)= 5891b5...".
	manifestLine = lazyregexp.New(`^([\w-]+)\s*\((.+)\)\s*=\s*([[:xdigit:]]+)$`)

	// checksumLine matches what sha256sum prints, which some build scripts put into the manifest.
	checksumLine = lazyregexp.New(`^([[:xdigit:]]+) [ *](.+)$`)
)

var manifestHashes = map[string]func() hash.Hash{
	"SHA1": sha1.New, "SHA256": sha256.New, "SHA384": sha512.New384, "SHA512": sha512.New,
}

// readManifestLine returns the parts of a line. The algorithm is a key of manifestHashes, or "".
func readManifestLine(line string) (algorithm, file, sum string) {
	if m := manifestLine.FindStringSubmatch(line); m != nil {
		algorithm = strings.NewReplacer("SHA2-", "SHA", "-", "").Replace(strings.ToUpper(m[1])) // OpenSSL 3 writes SHA2-256.
		if manifestHashes[algorithm] != nil {
			return algorithm, m[2], m[3]
		}
	} else if m := checksumLine.FindStringSubmatch(line); m != nil {
		for algorithm, newHash := range manifestHashes {
			if 2*newHash().Size() == len(m[1]) {
				return algorithm, m[2], m[1]
			}
		}
	}
	return "", "", ""
}

// Checksum is what the manifest of an OVF package says about a file.
type Checksum struct{ algorithm, sum string }

// ManifestChecksums returns the checksums of a manifest by the files' cleaned names. It passes over
// the lines that it does not understand.
func ManifestChecksums(manifest []byte) map[string]Checksum {
	sums := map[string]Checksum{}
	for line := range strings.Lines(string(manifest)) {
		if algorithm, file, sum := readManifestLine(strings.TrimSpace(line)); algorithm != "" {
			sums[path.Clean(file)] = Checksum{algorithm, sum}
		}
	}
	return sums
}

// Matches reports whether data has the checksum, which must be one from ManifestChecksums.
func (c Checksum) Matches(data io.Reader) (bool, error) {
	sum := manifestHashes[c.algorithm]()
	_, err := io.Copy(sum, data)
	return strings.EqualFold(hex.EncodeToString(sum.Sum(nil)), c.sum), err
}

// verifyManifests compares the files of an OVA with the checksums in its manifest, if it has one.
func (u Unpacker) verifyManifests(files ovaFiles) error {
	sums := map[string]string{} // by algorithm and name, so that a repeated line costs nothing
	for _, manifest := range files.named(".mf") {
		text, err := files.text(manifest)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line == "" {
				continue
			}
			algorithm, file, want := readManifestLine(line)
			name := path.Join(path.Dir(manifest), file)
			if files[name] == nil { // A build script may leave its own directory in the name.
				name = path.Join(path.Dir(manifest), path.Base(file))
			}
			switch {
			case algorithm == "":
				return refuse("the OVA's manifest has a line that is not understood: %.100q", line)
			case name == manifest:
				continue // A file cannot hold its own checksum.
			case files[name] == nil:
				return refuse("the OVA's manifest lists %.100q, which is not in the OVA", file)
			}
			key := algorithm + " " + name
			if sums[key] == "" {
				sum := manifestHashes[algorithm]()
				if _, err := io.Copy(sum, u.watched("verify "+path.Base(name), files[name])); err != nil {
					return err
				}
				sums[key] = hex.EncodeToString(sum.Sum(nil))
			}
			if !strings.EqualFold(sums[key], want) {
				return refuse("%.100q in the OVA does not match the %s checksum in its manifest", name, algorithm)
			}
		}
	}
	return nil
}
