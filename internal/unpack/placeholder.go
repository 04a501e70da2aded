package unpack

import (
	"archive/tar"
	"fmt"
	"io"
	"strings"
)

// PlaceholderAdvice explains the files for which IsPlaceholder is true.
const PlaceholderAdvice = "is in a form that only Windows reads, as with deduplication, Compact OS or OneDrive; restore the whole backup to get it"

// IsPlaceholder reports whether the target of a symbolic link is the text that ntfs-3g shows in place
// of a file or folder that it cannot read.
func IsPlaceholder(target string) bool { return strings.HasPrefix(target, "unsupported reparse ") }

func placeholderLine(name string) string { return fmt.Sprintf("%q %s", name, PlaceholderAdvice) }

// Copy copies a tar archive unchanged. It returns a line of printable text for each placeholder in it.
func Copy(w io.Writer, r io.Reader) (placeholders []string, err error) {
	for archive := tar.NewReader(io.TeeReader(r, w)); ; {
		switch h, err := archive.Next(); {
		case err == io.EOF:
			_, err = io.Copy(w, r)
			return placeholders, err
		case err != nil:
			return nil, err
		case h.Typeflag == tar.TypeSymlink && IsPlaceholder(h.Linkname):
			placeholders = append(placeholders, placeholderLine(h.Name))
		}
	}
}
