package cluster

import "github.com/tidwall/btree"

// maxAPICertificate limits the chain, and the key, in bytes.
const maxAPICertificate = 64 << 10

// APICertificate is the operator's certificate, which all nodes serve on their API ports. Apply does
// not parse it: the proposer checks that the key fits and that the certificate is valid.
type APICertificate struct {
	Chain string `json:"chain"` // PEM, with the key's certificate first
	Key   string `json:"key"`   // PEM; never shown or logged

	// These describe the first certificate.
	Fingerprint string `json:"fingerprint"` // SHA-256
	Expires     Time   `json:"expires"`

	Installed Time `json:"installed"`
}

// PutAPICertificate sets or replaces the APICertificate.
type PutAPICertificate struct {
	Certificate APICertificate `json:"certificate"`
}

// DeleteAPICertificate forgets the APICertificate. NotFound if there is none.
type DeleteAPICertificate struct{}

// Kind implements Op.
func (*PutAPICertificate) Kind() Kind    { return 362 }
func (*DeleteAPICertificate) Kind() Kind { return 363 }

type apiCertificateTables struct {
	apiCertificates btree.Map[string, *APICertificate] // at most one, under the empty key
}

func (apiCertificateTables) commands() []commandDef {
	return []commandDef{
		op("PutAPICertificate", nodeState.saveAPICertificate).
			guards(commandSet17, keepsCopies, noServer),
		op("DeleteAPICertificate", nodeState.deleteAPICertificate).
			guards(commandSet17, keepsCopies, noServer),
	}
}

func (apiCertificateTables) tables() []tableDef {
	return []tableDef{
		stored(223, func(t *tables) *btree.Map[string, *APICertificate] { return &t.apiCertificates }, nodeState.putAPICertificate),
	}
}

func (s nodeState) putAPICertificate(c *APICertificate) { s.t.apiCertificates.Set("", c) }

// APICertificate returns the operator's certificate, if one is set.
func (v *View) APICertificate() (*APICertificate, bool) { return tablesOf(v).apiCertificates.Get("") }

func (s nodeState) saveAPICertificate(o *PutAPICertificate) ([]string, *Error) {
	c := o.Certificate
	if err := firstOf(
		checkName("The fingerprint", c.Fingerprint),
		checkLines("The certificate chain", c.Chain, maxAPICertificate), checkLines("The private key", c.Key, maxAPICertificate),
	); err != nil {
		return nil, err
	}
	if c.Chain == "" || c.Key == "" {
		return nil, Errorf(Invalid, "The API needs both a certificate and its private key.")
	}
	c.Installed = s.t.meta.Time
	s.putAPICertificate(&c)
	return nil, nil
}

func (s nodeState) deleteAPICertificate(*DeleteAPICertificate) ([]string, *Error) {
	if _, ok := s.t.apiCertificates.Delete(""); !ok {
		return nil, Errorf(NotFound, "The cluster has no certificate of yours for the API.")
	}
	return nil, nil
}
