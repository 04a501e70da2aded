package clusterapi

import (
	"crypto/x509"
	"iter"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// CertificateLister knows the certificates that a node uses.
type CertificateLister interface {
	// Certificates yields each with a description that begins a sentence.
	Certificates() iter.Seq2[string, *x509.Certificate]
}

// checkCertificates reports the expired certificates of load balancers, of the cluster, and of the node that answers.
func (r *statusReport) checkCertificates() {
	var balancers []Ref
	for b := range r.view.LoadBalancers() {
		if slices.ContainsFunc(b.Listeners, r.hasExpiredCertificate) {
			balancers = append(balancers, Ref{ID: string(b.ID), Name: b.Name})
		}
	}
	if len(balancers) > 0 {
		r.add("certificate", levelProblem, "", "").
			naming("balancer_certificate_expired", "load_balancer", "A certificate has expired on the load balancer ", ".", balancers)
	}
	if r.Certificates == nil {
		return
	}
	for description, c := range r.Certificates.Certificates() {
		if r.now.After(c.NotAfter) {
			r.add("certificate", levelProblem, "kilonova events --action certificate.", "%s expired on %s.", description, c.NotAfter.UTC().Format(time.DateOnly)).
				about("certificate_expired", "certificate", Ref{ID: c.SerialNumber.Text(16), Name: description})
		}
	}
}

func (r *statusReport) hasExpiredCertificate(l cluster.BalancerListener) bool {
	return l.TLS != nil && slices.ContainsFunc(l.TLS.Certificates(), func(c cluster.ListenerCertificate) bool {
		chain, err := usertext.Certificates(c.PEM)
		return err == nil && r.now.After(usertext.FirstToExpire(chain).NotAfter)
	})
}
