package osapi

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/kilonova/kilonova/cluster"
)

// This file generates the values of a new server, port or volume that its request leaves open.

// maxHostname is how long a host name may be (RFC 1123).
const maxHostname = 63

// Hostname makes a host name of a server's name, as Nova does: one without a domain. Servers that are made together differ in the suffix.
func Hostname(name, suffix string, id cluster.InstanceID) string {
	var b strings.Builder
	for _, r := range strings.ToLower(norm.NFKD.String(name)) { // A letter comes apart from its accent.
		switch {
		case r == ' ' || r == '_' || r == '.':
			b.WriteByte('-')
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '-':
			b.WriteRune(r)
		}
	}
	h := b.String()
	if most := maxHostname - len(suffix); len(h) > most {
		h = h[:most]
	}
	if h = strings.Trim(h, "-"); h == "" {
		return "server-" + string(id)
	}
	return h + suffix
}

// RandomMAC draws a MAC address. Its first byte marks it as locally administered and unicast; five random bytes make two
// alike unlikely, and Apply refuses them.
func RandomMAC() string {
	var b [5]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	return fmt.Sprintf("fa:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4])
}

// NewPassphrase draws the key of an encrypted volume: 256 random bits, as text. It is kept in the replicated state, which only peers
// hold. So it protects from whoever gets hold of the volume's file alone, a disk that is thrown away or the server of a shared directory,
// and not from who is root on a node.
func NewPassphrase() []byte {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	return []byte(base64.StdEncoding.EncodeToString(b[:]))
}
