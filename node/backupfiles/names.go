package backupfiles

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	maxPathBytes = 4096
	maxNameBytes = 1024 // NTFS allows 255 characters
)

var errLongPath = cluster.Errorf(cluster.Invalid, "The path is too long.")

// escape returns a name as printable UTF-8. Other bytes and backslashes become \xNN.
func escape(name string) string {
	var b strings.Builder
	for name != "" {
		r, n := utf8.DecodeRuneInString(name)
		if r == utf8.RuneError || r == '\\' || !unicode.IsGraphic(r) {
			for _, c := range []byte(name[:n]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
		} else {
			b.WriteRune(r)
		}
		name = name[n:]
	}
	return b.String()
}

var escapedByte = lazyregexp.New(`\\x[0-9a-fA-F]{2}`)

// parsePath reverses escape, and returns a clean absolute path.
func parsePath(text string) (string, error) {
	if len(text) > 4*maxPathBytes {
		return "", errLongPath
	}
	p := escapedByte.ReplaceAllStringFunc(text, func(s string) string {
		c, _ := strconv.ParseUint(s[2:], 16, 8)
		return string([]byte{byte(c)})
	})
	switch {
	case len(p) > maxPathBytes:
		return "", errLongPath
	case strings.Contains(p, "\x00"):
		return "", cluster.Errorf(cluster.Invalid, "A path cannot contain a zero byte.")
	}
	return path.Clean("/" + p), nil
}

// validName reports whether a folder can have an entry with this name.
func validName(name string) bool {
	return name != "" && name != "." && name != ".." && len(name) <= maxNameBytes && !strings.Contains(name, "/")
}
