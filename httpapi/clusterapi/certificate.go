package clusterapi

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Certificate is the operator's certificate for the API and the web UI, without its key.
type Certificate struct {
	Names       []string  `json:"names"`
	Issuer      string    `json:"issuer"`
	Expires     time.Time `json:"expires"`
	Fingerprint string    `json:"fingerprint"` // SHA-256
	Installed   time.Time `json:"installed"`
	NodesDown   []string  `json:"nodes_down"` // they serve it once they are back

	Warnings []string `json:"warnings,omitempty"` // why some clients may reject it
}

// NewCertificate sets or replaces the Certificate.
type NewCertificate struct {
	Chain string `json:"chain"`         // PEM
	Key   string `json:"key,omitempty"` // PEM; empty: it is in Chain

	Force bool `json:"force,omitempty"` // it may lack names that the present one has
}

var ShowCertificate = route("GET /certificate", forAdmins, classRead, (*call).showCertificate,
	spec{reply: "certificate", summary: "Show your certificate for the API, or null"})

func (c *call) showCertificate() (*Certificate, error) {
	stored, ok := c.view.APICertificate()
	if !ok {
		return nil, nil
	}
	chain, err := usertext.Certificates([]byte(stored.Chain))
	if err != nil {
		return nil, fmt.Errorf("read the stored certificate: %w", err)
	}
	out := Certificate{
		Names: certificateNames(chain[0]), Issuer: chain[0].Issuer.String(), Expires: usertext.FirstToExpire(chain).NotAfter.UTC(),
		Fingerprint: stored.Fingerprint, Installed: stored.Installed.Std(), NodesDown: []string{}, Warnings: certificateWarnings(chain),
	}
	members := c.Members.Members()
	for n := range c.view.Nodes() {
		if !members[n.ID].Up {
			out.NodesDown = append(out.NodesDown, n.Name)
		}
	}
	slices.Sort(out.NodesDown)
	return &out, nil
}

func certificateNames(c *x509.Certificate) []string {
	names := append([]string{}, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

var SetCertificate = bodyRoute("PUT /certificate", forUnrestrictedAdmins, classWrite, (*call).setCertificate,
	spec{body: "certificate", reply: "certificate", bodyLimit: rest.MaxBodyWithCA,
		summary: "Replace the API's certificate on all nodes"})

// setCertificate needs an unrestricted token, because whoever has the certificate's key can read
// logins.
func (c *call) setCertificate(req NewCertificate) (*Certificate, error) {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		record, err := req.record(view, time.Now())
		if err != nil {
			const refused = "The certificate was refused, and the present one stays in use: %s"
			return nil, cluster.Errorf(cluster.Invalid, refused+".", err).Plainly(refused, cmp.Or(cluster.AdviceOf(err).Plain, err.Error()+"."))
		}
		return &cluster.PutAPICertificate{Certificate: record}, nil
	})
	if err != nil {
		return nil, err
	}
	c.view = c.Backend.Local()
	return c.showCertificate()
}

var DeleteCertificate = action("DELETE /certificate", forUnrestrictedAdmins, classWrite, (*call).deleteCertificate,
	spec{summary: "Delete your certificate for the API"})

func (c *call) deleteCertificate() error {
	_, err := rest.Change(c.r, c.Backend, &cluster.DeleteAPICertificate{})
	return err
}

// record encodes both parts again, so that the chain holds no key even if the request's did.
func (c NewCertificate) record(view *cluster.View, now time.Time) (out cluster.APICertificate, err error) {
	chain, err := usertext.Certificates([]byte(c.Chain))
	if err != nil {
		return out, fmt.Errorf("the certificate's file: %w", err)
	}
	key, err := usertext.PrivateKey([]byte(cmp.Or(c.Key, c.Chain)))
	if err != nil {
		return out, fmt.Errorf("the key's file: %w", err)
	}
	pair := usertext.KeyPair(chain, key, now)
	if pair == nil {
		return out, errors.New("the private key does not belong to it")
	}
	if err := cmp.Or(checkServerCertificate(view, pair.Leaf, now), checkIntermediates(pair.Leaf, chain, now)); err != nil {
		return out, err
	}
	if lost := droppedNames(view, pair.Leaf, now); len(lost) > 0 && !c.Force {
		return out, cluster.Errorf(cluster.Invalid, "it lacks %s, under which clients connect now; to drop that, ask for force",
			strings.Join(lost, ", ")).WithHint(" (--force)")
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return out, err
	}
	out.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	for _, der := range pair.Certificate {
		out.Chain += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	out.Fingerprint, out.Expires = fmt.Sprintf("%x", sha256.Sum256(pair.Leaf.Raw)), cluster.At(usertext.FirstOfPairToExpire(pair).NotAfter)
	return out, nil
}

// checkServerCertificate refuses a certificate that would lock browsers out, or that none would get.
func checkServerCertificate(view *cluster.View, c *x509.Certificate, now time.Time) error {
	rsaKey, isRSA := c.PublicKey.(*rsa.PublicKey)
	curveKey, isCurve := c.PublicKey.(*ecdsa.PublicKey)
	forServers := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
	names := certificateNames(c)
	served := slices.Clone(names)
	for n := range view.Nodes() {
		served = slices.DeleteFunc(served, func(name string) bool { return name == n.Address })
	}
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("it expired at %s", c.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("it is not valid before %s", c.NotBefore.UTC().Format(time.RFC3339))
	case isRSA && rsaKey.N.BitLen() < 2048, isCurve && curveKey.Params().BitSize < 256:
		return errors.New("its key is too short: RSA needs 2048 bits, and ECDSA 256")
	case len(c.ExtKeyUsage) > 0 && !slices.ContainsFunc(c.ExtKeyUsage, forServers):
		return errors.New("it is not for servers: its extended key usage lacks serverAuth")
	case len(names) == 0:
		return errors.New("it has no subject alternative name, and browsers ignore the common name")
	case len(served) == 0:
		return errors.New("it names only the nodes' own addresses, which keep the cluster's certificate: add a DNS name or the virtual API address")
	}
	return nil
}
