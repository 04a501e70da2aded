package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// How long certificates last. A node renews its own when a third of the time is left; the CA outlives
// any machine and is replaced by rotation.
const (
	authorityLifetime = 20 * 365 * 24 * time.Hour
	NodeLifetime      = 90 * 24 * time.Hour

	// backdate allows for clocks that differ between the signer and whoever verifies.
	backdate = time.Hour
)

// Role says what a certificate is for.
type Role string

// The roles.
const (
	RolePeer Role = "peer" // both ends of the peer port
	RoleAPI  Role = "api"  // the server end of the API
)

// CA signs the certificates of one cluster.
type CA struct {
	cert *x509.Certificate
	key  crypto.Signer // nil: can verify only
}

// NewCA makes a CA for a new cluster.
func NewCA(clusterID string, now time.Time) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate CA key: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: "Kilonova cluster " + clusterID},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(authorityLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		URIs:                  []*url.URL{{Scheme: "kilonova", Host: clusterID}},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("sign CA certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse new CA certificate: %w", err)
	}
	return &CA{cert: cert, key: key}, nil
}

// ParseCA reads a CA from its DER certificate and PKCS#8 key. Without a key it verifies only.
func ParseCA(certDER, keyPKCS8 []byte) (*CA, error) {
	cert, err := x509.ParseCertificate(certDER)
	if err != nil {
		return nil, fmt.Errorf("parse CA certificate: %w", err)
	}
	if !cert.IsCA {
		return nil, errors.New("parse CA certificate: it is not a CA certificate")
	}
	a := &CA{cert: cert}
	if len(keyPKCS8) == 0 {
		return a, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(keyPKCS8)
	if err != nil {
		return nil, fmt.Errorf("parse CA key: %w", err)
	}
	signer, ok := key.(*ecdsa.PrivateKey)
	if !ok || !signer.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("parse CA key: it does not match the certificate")
	}
	a.key = signer
	return a, nil
}

// CertDER is the CA's certificate.
func (a *CA) CertDER() []byte { return a.cert.Raw }

// KeyPKCS8 is the CA's private key; nil when it can verify only.
func (a *CA) KeyPKCS8() ([]byte, error) {
	if a.key == nil {
		return nil, nil
	}
	return x509.MarshalPKCS8PrivateKey(a.key)
}

// Fingerprint is what a join token pins: the SHA-256 of the CA's certificate.
func (a *CA) Fingerprint() cluster.Hash { return sha256.Sum256(a.cert.Raw) }

// ClusterID is the cluster that the CA signs for.
func (a *CA) ClusterID() string {
	for _, u := range a.cert.URIs {
		if u.Scheme == "kilonova" {
			return u.Host
		}
	}
	return ""
}

// Pool holds the CA's certificate alone.
func (a *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return pool
}

// Subject is whom a certificate is for.
type Subject struct {
	Role    Role
	Node    cluster.NodeID
	Name    string // host name, also a DNS name of the certificate
	Address string // IP address
}

// Sign gives the holder of the key in a PKCS#10 request a certificate for a subject. Only the key is taken from the
// request: the signer decides on everything else.
func (a *CA) Sign(csrDER []byte, s Subject, now time.Time) ([]byte, error) {
	return a.SignWithNames(csrDER, s, nil, now)
}

// SignWithNames is like Sign, and adds DNS names and IP addresses to a certificate with the role
// api. They never identify a node: only the URI does that.
func (a *CA) SignWithNames(csrDER []byte, s Subject, names []string, now time.Time) ([]byte, error) {
	if len(names) > 0 && s.Role != RoleAPI {
		return nil, fmt.Errorf("sign certificate: the role %s cannot have further names", s.Role)
	}
	if a.key == nil {
		return nil, errors.New("sign certificate: the CA key is not available")
	}
	csr, err := x509.ParseCertificateRequest(csrDER)
	if err != nil {
		return nil, fmt.Errorf("read the signing request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("check the signing request: %w", err)
	}
	if k, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return nil, errors.New("check the signing request: the key is not ECDSA P-256")
	}
	template := a.leaf(s, now)
	template.DNSNames, template.IPAddresses = subjectNames(s, names)
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, csr.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of %s: %w", s.Node, err)
	}
	return der, nil
}

func (a *CA) leaf(s Subject, now time.Time) *x509.Certificate {
	usage := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if s.Role == RolePeer {
		usage = append(usage, x509.ExtKeyUsageClientAuth)
	}
	return &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: string(s.Node), OrganizationalUnit: []string{string(s.Role)}},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(NodeLifetime),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  usage,
		URIs:         []*url.URL{{Scheme: "kilonova", Host: a.ClusterID(), Path: "/" + string(s.Role) + "/" + string(s.Node)}},
	}
}

// subjectNames returns the names and addresses of a certificate, each once.
func subjectNames(s Subject, more []string) (dns []string, ips []net.IP) {
	dns, ips = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	if ip := net.ParseIP(s.Address); ip != nil {
		ips = append(ips, ip)
	}
	if s.Name != "" && s.Name != "localhost" {
		dns = append(dns, s.Name)
	}
	for _, name := range more {
		if ip := net.ParseIP(name); ip == nil && !slices.Contains(dns, name) {
			dns = append(dns, name)
		} else if ip != nil && !slices.ContainsFunc(ips, ip.Equal) {
			ips = append(ips, ip)
		}
	}
	return dns, ips
}

// HasNames reports whether a certificate has exactly the names that SignWithNames would give it.
func HasNames(c *x509.Certificate, s Subject, names []string) bool {
	dns, ips := subjectNames(s, names)
	return c != nil && slices.Equal(c.DNSNames, dns) && slices.EqualFunc(c.IPAddresses, ips, net.IP.Equal)
}

// serial draws a random positive serial number of 127 bits (RFC 5280 allows 20 octets).
func serial() *big.Int {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		panic("pki: the system's random source failed: " + err.Error())
	}
	return n.Add(n, big.NewInt(1))
}
