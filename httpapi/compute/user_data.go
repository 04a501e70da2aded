package compute

import (
	"bytes"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var (
	// knownFirstLine matches the comments by which cloud-init and Cloudbase-Init tell the kind of user data.
	knownFirstLine = lazyregexp.New(`^(?i)#(!|cloud-|include|part-handler|# *template:|ps1|upstart)`)

	// lateHeader matches a cloud-config whose header follows YAML's markers or comments, or has a space.
	lateHeader = lazyregexp.New(`^(?i)((---|%YAML|#).*\n\s*)*# *cloud-config[ \t\r]*(\n|$)`)
)

// decodeUserData refuses a cloud-config that cloud-init would ignore.
func decodeUserData(encoded string) ([]byte, error) {
	data, err := decodeBase64(encoded)
	if err != nil {
		return nil, bad("Invalid input for field/attribute user_data. Value: ***. '***' is not a 'base64'")
	}
	if text := bytes.TrimSpace(data); !knownFirstLine.Match(text) && lateHeader.Match(text) {
		first, _, _ := bytes.Cut(text, []byte("\n"))
		return nil, bad("cloud-init would ignore this user data, because its first line is %.20q. Begin it with #cloud-config.", bytes.TrimSpace(first))
	}
	return data, nil
}
