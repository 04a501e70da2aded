package compute

import (
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// badKey is Nova's answer to a public key that is none, followed by the reason.
func badKey(reason string) error {
	return bad("Keypair data is invalid: failed to generate fingerprint: %s", reason)
}

// withoutPreamble drops a byte order mark and the comment lines before the first key. cloud-init
// would take the whole text for a comment.
func withoutPreamble(public string) string {
	public, _, _ = transform.String(unicode.BOMOverride(transform.Nop), public) // It replaces what it cannot decode.
	for strings.HasPrefix(strings.TrimSpace(public), "#") {
		_, public, _ = strings.Cut(strings.TrimSpace(public), "\n")
	}
	return public
}

// isWrapped reports whether a text is a key only without its line breaks, as one copied from a terminal is.
func isWrapped(public string) bool {
	_, _, _, _, err := ssh.ParseAuthorizedKey([]byte(strings.NewReplacer("\r", "", "\n", "").Replace(public)))
	return err == nil
}

// sshFingerprint returns the MD5 fingerprint of a public key in OpenSSH's format. As in Nova, the
// text may have further lines, such as more keys, and the fingerprint is that of the first.
func sshFingerprint(public string) (string, error) {
	first, _, _ := strings.Cut(strings.TrimSpace(public), "\n")
	key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(first))
	switch {
	case first == "":
		return "", badKey("the public key is empty")
	case strings.Contains(public, "PRIVATE KEY-----"):
		return "", badKey("the text holds a private key, which must not be given to servers")
	case err != nil && isWrapped(public):
		return "", badKey("the key is broken into several lines, so copy it again as one line")
	case err != nil && strings.HasPrefix(first, "----"):
		return "", badKey("the key is not in OpenSSH's format, which is one line that begins with a type such as ssh-ed25519")
	case err != nil || strings.ContainsRune(public, 0):
		return "", errBadKey
	case len(options) > 0:
		return "", badKey("the text must begin with the key's type, not with options")
	}
	return ssh.FingerprintLegacyMD5(key), nil
}
