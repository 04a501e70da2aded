package usertext

import (
	"bytes"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// pemCleaner removes what editors and JSON add to PEM: byte order marks, the zero bytes of UTF-16,
// carriage returns and escaped line ends.
var pemCleaner = strings.NewReplacer("\xef\xbb\xbf", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "", "\r", "\n", `\n`, "\n", `\r`, "\n")

var pemMarker = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 #]+-----`)

// ErrPKCS12 is the error for a PKCS #12 file, whose decoding can take any time.
var ErrPKCS12 = errors.New("it is a PKCS #12 file: convert it with `openssl pkcs12 -in FILE -nodes`")

// decodeBlocks returns the blocks of a file with PEM, DER or both. If one is damaged, such as the last
// block of a file that is still being written, it returns the others and an error.
func decodeBlocks(data []byte) ([]*pem.Block, error) {
	if len(data) > MaxFileSize {
		return nil, fmt.Errorf("it is larger than %d MiB", MaxFileSize>>20)
	}
	text, err := armorDER(data)
	var clean []byte
	for line := range strings.Lines(pemMarker.ReplaceAllString(pemCleaner.Replace(string(text)), "\n$0\n")) {
		if line = strings.TrimSpace(line); line != "" {
			clean = append(append(clean, line...), '\n')
		}
	}
	var blocks []*pem.Block
	for block, rest := pem.Decode(clean); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	if found := max(bytes.Count(clean, []byte("-----BEGIN")), bytes.Count(clean, []byte("-----END"))); len(blocks) < found {
		return blocks, fmt.Errorf("a PEM block is damaged or incomplete: %d of %d can be read", len(blocks), found)
	}
	return blocks, err
}

// armorDER replaces each DER structure of 128 bytes or more with a PEM block. Such a structure begins
// with two bytes that are not valid UTF-8. A shorter key is recognized by its version number.
func armorDER(data []byte) (text []byte, err error) {
	for len(data) > 0 {
		long := len(data) >= 2 && data[1] >= 0x81 && data[1] <= 0x83
		shortKey := len(data) >= 5 && data[1] < 0x80 && data[2] == asn1.TagInteger && data[3] == 1 && data[4] <= 1
		if data[0] != 0x30 || !long && !shortKey {
			text, data = append(text, data[0]), data[1:]
			continue
		}
		var value asn1.RawValue
		rest, damaged := asn1.Unmarshal(data, &value)
		if damaged != nil {
			err = errors.New("a DER certificate is damaged or incomplete")
			text, data = append(text, data[0]), data[1:]
			continue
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
		text, data = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: value.FullBytes})...), rest
	}
	return text, err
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
