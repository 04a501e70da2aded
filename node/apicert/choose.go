package apicert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
)

// PreferCustom reports whether a client gets the operator's certificate rather than the one that
// the cluster issued. serverName is the client's SNI, which is empty if it connects by address.
// local is the address that it reached, and bind is the node's own.
//
// The node's own address always gets the cluster's certificate, because existing clouds.yaml files
// name that address and trust only the cluster's CA.
func PreferCustom(custom, issued *x509.Certificate, serverName string, local, bind netip.Addr) bool {
	asked := cmp.Or(serverName, local.String())
	if ip, err := netip.ParseAddr(asked); err == nil {
		return ip != bind && custom.VerifyHostname(asked) == nil
	}
	return custom.VerifyHostname(asked) == nil || issued == nil || issued.VerifyHostname(asked) != nil
}

// ChooseCustom chooses between the operator's certificates in the cluster's state and in the node's
// files, either of which may be nil. The files serve only the names that the stored one lacks.
func ChooseCustom(stored, files *tls.Certificate, asked string) *tls.Certificate {
	if stored == nil || files != nil && stored.Leaf.VerifyHostname(asked) != nil && files.Leaf.VerifyHostname(asked) == nil {
		return files
	}
	return stored
}
