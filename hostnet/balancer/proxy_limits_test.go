package balancer

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The most members have the highest weight, in few or in many pools that hash. Unscaled, they take 1 GiB.
func TestProxy_HasLimitedMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "haproxy")
	l := newLab(t, netip.MustParsePrefix("10.1.0.0/24"))
	for _, pools := range []int{5, 100} {
		l.apply(func(s *spec.Balancer, _ *spec.Pool) {
			s.Pools, s.Listeners = nil, nil
			for i := range pools {
				pool := spec.Pool{ID: fmt.Sprint(i), Algorithm: spec.HashSourceIP}
				for n := range 5000 / pools {
					m := l.member(fmt.Sprint(i, "-", n), memberA)
					m.Weight = 256
					pool.Members = append(pool.Members, m)
				}
				s.Pools = append(s.Pools, pool)
				s.Listeners = append(s.Listeners, spec.Listener{ID: pool.ID, Port: uint16(80 + i), Pool: pool.ID, Proxy: &spec.Proxy{}})
			}
		})
		hostnettest.Must(l, l.lastFault())
		l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
		for pid, status := range l.proxies() {
			var residentKiB int
			_, err := fmt.Sscanf(status[strings.Index(status, "VmRSS:"):], "VmRSS: %d", &residentKiB)
			limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
			score, _ := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid))
			if err != nil || residentKiB > 200<<10 || !regexp.MustCompile(`data size +\d+ +\d+`).Match(limits) || string(score) != "1000\n" {
				t.Errorf("HAProxy has %d KiB (%v), the OOM score %q and the limits\n%s", residentKiB, err, score, limits)
			}
			t.Logf("%d pools take %d MiB", pools, residentKiB>>10)
		}
	}
	l.expectMembers("tcp", "aa")
}

// A version without a cipher is off, and no list turns on OpenSSL's default ciphers.
func TestProxy_AcceptsOnlyTheListedCiphers(t *testing.T) {
	testenv.NeedPrograms(t, "haproxy")
	t.Parallel()
	l := newLab(t, netip.MustParsePrefix("10.1.0.0/24"))
	certificate, key := testenv.SelfSigned(l, "web.example")
	accepts := func(version, cipher uint16) bool {
		conn, err := l.dial("tcp", 1, 80, hostnettest.Timeout)
		hostnettest.Must(l, err)
		defer conn.Close()
		config := &tls.Config{InsecureSkipVerify: true, MinVersion: version, MaxVersion: version, CipherSuites: []uint16{cipher}}
		return tls.Client(conn, config).HandshakeContext(l.Context()) == nil
	}
	for _, c := range []struct {
		ciphers, versions string
		v12, v13          bool
	}{
		{"TLS_AES_256_GCM_SHA384 TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLSv1.2 TLSv1.3", false, true},
		{"ECDHE+AESGCM !aNULL", "TLSv1.2 TLSv1.3", true, false},
		{"TLS_AES_256_GCM_SHA384", "TLSv1.2", true, false}, // an earlier release stored it
	} {
		l.applyHTTP(func(p *spec.Proxy, _ *spec.Pool) {
			p.TLS = &spec.TLS{
				Versions: strings.Fields(c.versions), Ciphers: strings.Fields(c.ciphers),
				ALPN: []string{"http/1.1"}, Certificates: []spec.KeyPair{spec.KeyPair(certificate + key)},
			}
		})
		l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
		weak := accepts(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA)
		v12, v13 := accepts(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384), accepts(tls.VersionTLS13, 0)
		if weak || v12 != c.v12 || v13 != c.v13 {
			t.Errorf("%+v: accepts a weak cipher %t, TLS 1.2 %t, TLS 1.3 %t", c, weak, v12, v13)
		}
	}
}
