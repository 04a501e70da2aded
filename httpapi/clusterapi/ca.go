package clusterapi

import (
	"encoding/pem"
	"net/http"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// showCA returns the certificates that clients must trust, as ca.pem in a node's data directory has
// them. During a rotation there are two.
func (s *server) showCA(r *http.Request) (any, error) {
	if _, _, err := s.scope(r); err != nil {
		return nil, err
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	encode := func(der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	authority := view.Authority()
	text := encode(authority.CACert)
	if authority.Other != nil {
		text += encode(authority.Other.Cert)
	}
	return map[string]any{"ca": text}, nil
}
