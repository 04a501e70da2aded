package usertext

import (
	"bytes"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// lineEnds repairs the line ends of PEM that comes from Windows or out of JSON.
var lineEnds = strings.NewReplacer("\r", "\n", `\n`, "\n", `\r`, "\n")

var pemMarker = lazyregexp.New(`-----(BEGIN|END) [A-Z0-9 #]+-----`)

// ErrPKCS12 is the error for a PKCS #12 file, whose decoding can take any time.
var ErrPKCS12 = errors.New("it is a PKCS #12 file: convert it with `openssl pkcs12 -in FILE -nodes`")

var errMixed = errors.New("it mixes PEM with DER or with UTF-16, or is UTF-16 without a byte order mark: save it as PEM in UTF-8")

// PEM returns the blocks of a file that Certificates or PrivateKey reads as plain PEM, so that files
// in different formats can be joined.
func PEM(data []byte) (text []byte, err error) {
	blocks, err := decodeBlocks(data)
	for _, b := range blocks {
		text = append(text, pem.EncodeToMemory(b)...)
	}
	return text, err
}

// decodeBlocks returns the blocks of a file in PEM or DER. If one is damaged, such as the last block
// of a file that is still being written, it returns the others and an error.
func decodeBlocks(data []byte) ([]*pem.Block, error) {
	if len(data) > MaxFileSize {
		return nil, fmt.Errorf("it is larger than %d MiB", MaxFileSize>>20)
	}
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // It replaces what it cannot decode.
	if bytes.HasPrefix(data, []byte{derSequence}) && !pemMarker.Match(text) {
		return decodeDER(data)
	}
	var clean []byte
	for line := range strings.Lines(pemMarker.ReplaceAllString(lineEnds.Replace(string(text)), "\n$0\n")) {
		if line = strings.TrimSpace(line); line != "" {
			clean = append(append(clean, line...), '\n')
		}
	}
	var blocks []*pem.Block
	for block, rest := pem.Decode(clean); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	// DER and UTF-16 have zero bytes. Taken for comments, their certificates would be dropped silently.
	if pemMarker.Match(data) && bytes.Contains(bytes.TrimRight(data, "\x00"), []byte{0}) || bytes.Contains(text, []byte("-\x00-\x00")) {
		return blocks, errMixed
	}
	if found := max(bytes.Count(clean, []byte("-----BEGIN")), bytes.Count(clean, []byte("-----END"))); len(blocks) < found {
		return blocks, fmt.Errorf("a PEM block is damaged or incomplete: %d of %d can be read", len(blocks), found)
	}
	return blocks, nil
}

// derSequence is the first byte of a certificate, a key or an archive in DER.
const derSequence = 0x30

// decodeDER returns a block for each of a file's structures, whose first field tells its type.
func decodeDER(data []byte) (blocks []*pem.Block, err error) {
	for len(data) > 0 {
		var value asn1.RawValue
		rest, damaged := asn1.Unmarshal(data, &value)
		if damaged != nil {
			return blocks, errors.New("its DER data is damaged or incomplete")
		}
		kind := "CERTIFICATE"
		switch {
		case bytes.HasPrefix(value.Bytes, []byte{asn1.TagOID}):
			kind = "PKCS7"
		case bytes.HasPrefix(value.Bytes, []byte{asn1.TagInteger, 1, 3}):
			kind, err = "PKCS12", ErrPKCS12
		case bytes.HasPrefix(value.Bytes, []byte{asn1.TagInteger}):
			kind = "PRIVATE KEY"
		}
		blocks, data = append(blocks, &pem.Block{Type: kind, Bytes: value.FullBytes}), bytes.TrimLeft(rest, "\r\n")
	}
	return blocks, err
}

// pkcs7 is the start of a SignedData structure (RFC 2315), in which Windows exports a chain as .p7b.
type pkcs7 struct {
	Type asn1.ObjectIdentifier
	Data struct {
		Version          int
		Digests, Content asn1.RawValue
		Certificates     asn1.RawValue `asn1:"tag:0"`
	} `asn1:"explicit,tag:0"`
}
