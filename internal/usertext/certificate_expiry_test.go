package usertext

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestFirstToExpire_FollowsTheLeafsIssuers(t *testing.T) {
	until := func(day int64, subject, issuer string) *x509.Certificate {
		return &x509.Certificate{RawSubject: []byte(subject), RawIssuer: []byte(issuer), NotAfter: time.Unix(day, 0)}
	}
	leaf, ending, renewed := until(90, "leaf", "ca"), until(2, "ca", "root"), until(900, "ca", "root")
	for name, c := range map[string]struct {
		chain []*x509.Certificate
		day   int64
	}{
		"a leaf alone":                 {[]*x509.Certificate{leaf}, 90},
		"an intermediate":              {[]*x509.Certificate{leaf, ending}, 2},
		"a second intermediate":        {[]*x509.Certificate{leaf, until(3, "root", "old root"), renewed}, 3},
		"a renewed intermediate":       {[]*x509.Certificate{leaf, ending, renewed}, 90},
		"a root":                       {[]*x509.Certificate{leaf, renewed, until(1, "root", "root")}, 90},
		"an unrelated certificate":     {[]*x509.Certificate{leaf, until(1, "other", "root")}, 90},
		"issuers that sign each other": {[]*x509.Certificate{leaf, renewed, until(5, "root", "ca")}, 5},
	} {
		if got := FirstToExpire(c.chain).NotAfter.Unix(); got != c.day {
			t.Errorf("%s: the chain ends on day %d instead of %d", name, got, c.day)
		}
	}
}
