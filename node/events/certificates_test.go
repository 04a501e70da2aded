package events

import (
	"context"
	"crypto/x509"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Two nodes have the same certificate of the operator, and one of them restarts every day. A node's
// own certificate is due for renewal at first, and overdue later.
func TestWatchCertificates_RecordsEachWarningOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		certificate := func(name string, life, left time.Duration) Certificate {
			cert := &x509.Certificate{Raw: []byte(name), NotBefore: time.Now().Add(left - life), NotAfter: time.Now().Add(left)}
			return Certificate{Name: name, Description: name, SelfRenewed: name == "peer", Current: func() *x509.Certificate { return cert }}
		}
		own, peer := certificate("own", 365*day, 8*day), certificate("peer", 90*day, 29*day)
		unreadable := Certificate{Current: func() *x509.Certificate { return nil }}
		defer start(t, func(ctx context.Context) { WatchCertificates(ctx, c, "a", []Certificate{own, unreadable}) })()
		time.Sleep(time.Second)
		for range 9 {
			stop := start(t, func(ctx context.Context) { WatchCertificates(ctx, c, "b", []Certificate{own, peer}) })
			time.Sleep(day)
			stop()
		}
		var got []string
		for e := range c.Local().Events("", 0) {
			text, _, _ := strings.Cut(e.Message, " on ")
			if got = append(got, text); !isAlert(e) {
				t.Errorf("%+v is not mailed", e)
			}
		}
		want := "own expires within 30 days, own expires within 7 days, peer expires within 23 days, own expires within a day, own expired"
		if strings.Join(got, " ") != want {
			t.Errorf("the events are %q", got)
		}
	})
}
