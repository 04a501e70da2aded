package cli

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxUserData is Nova's limit, in bytes before they are encoded.
const maxUserData = 65535 / 4 * 3

// withoutBOM drops a byte order mark, and converts UTF-16 that has one to UTF-8. Other data stays as it is.
func withoutBOM(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// readUserData reads a file and encodes it, always: the library takes text that happens to be base64 for encoded
// already. cloud-init would not recognize the first line behind a byte order mark.
func readUserData(path string, notes io.Writer) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the user data: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(withoutBOM(f), maxUserData+1))
	if err != nil {
		return nil, fmt.Errorf("read the user data: %w", err)
	}
	if len(data) > maxUserData {
		return nil, fmt.Errorf("read the user data: %s exceeds the limit of %d bytes: have the guest download the rest", path, maxUserData)
	}
	if first, _, _ := bytes.Cut(data, []byte("\n")); bytes.HasPrefix(first, []byte("#!")) && bytes.HasSuffix(first, []byte("\r")) {
		printLine(notes, "Warning: the script %s has the line ends of Windows, with which a Linux guest may not run it.", path)
	}
	return []byte(base64.StdEncoding.EncodeToString(data)), nil
}
