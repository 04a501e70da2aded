// Package charset converts descriptors of virtual machines to UTF-8.
package charset

import (
	"cmp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// declaration matches the encoding in XML's declaration, a .vmx file and a VMDK descriptor.
var declaration = lazyregexp.New(`(?mi)(?:\A\s*<\?xml[^>]*\s|^[ \t]*\.?)encoding\s*=\s*["']?([\w-]+)`)

// codePages has the names that VMware gives to code pages of Windows, and that the web does not use.
var codePages = map[string]string{"windows-932": "shift_jis", "windows-936": "gbk", "windows-950": "big5"}

// ToUTF8 decodes a file by its byte order mark, or else by the code page that it declares. It returns
// any other file unchanged, so the caller must still refuse invalid UTF-8. The result keeps its
// declaration, and must not be decoded again.
func ToUTF8(file []byte) []byte {
	// A decoder replaces what it cannot read, and does not fail.
	text, _, _ := transform.Bytes(unicode.BOMOverride(declaredIn(file).NewDecoder()), file)
	return text
}

// declaredIn returns encoding.Nop for an unknown name, and for Unicode: a declaration that can be
// read as ASCII is not in UTF-16.
func declaredIn(file []byte) encoding.Encoding {
	match := declaration.FindSubmatch(file)
	if match == nil {
		return encoding.Nop
	}
	name := strings.TrimSuffix(strings.ToLower(string(match[1])), "-2000")
	e, err := htmlindex.Get(cmp.Or(codePages[name], name))
	if canonical, _ := htmlindex.Name(e); err != nil || strings.HasPrefix(canonical, "utf") || canonical == "replacement" {
		return encoding.Nop
	}
	return e
}
