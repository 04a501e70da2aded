package clusterapi

import "encoding/pem"

var ShowCA = route("GET /ca", forGrantees, classRead, (*call).showCA,
	spec{reply: "ca", summary: "Return the `ca` certificates that clients must trust, in PEM"})

// showCA returns the certificates that clients must trust, as ca.pem in a node's data directory has
// them. During a rotation there are two.
func (c *call) showCA() (string, error) {
	encode := func(der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	authority := c.view.Authority()
	text := encode(authority.CACert)
	if authority.Other != nil {
		text += encode(authority.Other.Cert)
	}
	return text, nil
}
