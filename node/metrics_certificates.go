package node

import (
	"crypto/x509"
	"iter"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node/events"
)

// exportCertificateExpiry adds a certificate to the family of expiry times. current is called at
// each scrape, and returns nil if the certificate cannot be read.
func (n *node) exportCertificateExpiry(name string, current func() *x509.Certificate) {
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kilonova_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which a certificate expires: ca (the cluster's CA), peer and api (this node's, which it renews itself), " +
			"api-stored (the operator's for all nodes; NaN without one) or api-custom (that of the setting api-cert).",
		ConstLabels: prometheus.Labels{"certificate": name},
	}, func() float64 {
		if c := current(); c != nil {
			return float64(c.NotAfter.Unix())
		}
		return math.NaN()
	}))
}

// exportCertificateExpiries exports the certificates that the cluster issues, and the operator's.
func (n *node) exportCertificateExpiries() {
	for _, c := range n.certificates() {
		n.exportCertificateExpiry(c.Name, c.Current)
	}
}

// certificateLister implements clusterapi.CertificateLister.
type certificateLister struct{ node *node }

func (l certificateLister) Certificates() iter.Seq2[string, *x509.Certificate] {
	return func(yield func(string, *x509.Certificate) bool) {
		for _, watched := range l.node.certificates() {
			if c := watched.Current(); c != nil && !yield(watched.Description, c) {
				return
			}
		}
	}
}

// certificates lists the certificates whose expiry is a metric and makes events.
func (n *node) certificates() []events.Certificate {
	const overdue = "Its automatic renewal is overdue: see the node's log."
	all := []events.Certificate{{
		Name: "ca", Description: "The cluster's CA certificate", Advice: "Rotate the CA.",
		Current: func() *x509.Certificate {
			a := n.state.Local().Authority()
			if a == nil {
				return nil
			}
			c, _ := x509.ParseCertificate(a.CACert) // nil after an error
			return c
		},
	}, {
		Name: "peer", Description: "The node's certificate for other nodes", Advice: overdue, SelfRenewed: true,
		Current: func() *x509.Certificate { return n.transport.directory.creds.Leaf().Leaf },
	}}
	if n.cfg.APITLS {
		all = append(all, events.Certificate{
			Name: "api", Description: "The node's API certificate", Advice: overdue, SelfRenewed: true,
			Current: func() *x509.Certificate {
				c, _ := n.apiCert.get(n.dir) // empty after an error
				return c.Leaf
			},
		}, events.Certificate{
			Name: "api-stored", Description: "Your certificate for the API", Advice: "Replace it with kilonova cluster certificate set.",
			Current: func() *x509.Certificate {
				if c := n.storedCert.In(n.state.Local()); c != nil {
					return usertext.FirstOfPairToExpire(c)
				}
				return nil
			},
		})
	}
	if n.customCert != nil {
		all = append(all, events.Certificate{
			Name: "api-custom", Description: "The certificate of the setting api-cert", Advice: "Replace it on every node that has it.",
			Current: func() *x509.Certificate { return usertext.FirstOfPairToExpire(n.customCert.Certificate()) },
		})
	}
	return all
}
