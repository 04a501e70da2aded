package balancer

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/testenv"
)

const webPort = 8080

// withHAProxy runs a test in both IP versions. The members also answer HTTP on webPort, with their
// name and the X-Forwarded headers, and set the cookie "session" for the path /login.
func withHAProxy(t *testing.T, test func(*lab)) {
	testenv.NeedPrograms(t, "haproxy")
	inBothVersions(t, func(l *lab) {
		for name, ns := range l.members {
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/login" {
					w.Header().Set("Set-Cookie", "session=at-"+name)
				}
				fmt.Fprint(w, name, r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Forwarded-Proto"), r.Header.Get("X-Forwarded-Port"))
			})}
			go server.Serve(hostnettest.Listen(l, ns, webPort))
			l.Cleanup(func() { server.Close() })
		}
		test(l)
	})
}

// applyHTTP applies an HTTP listener on port 80 with the pool of a and b. The pool "only-b" is unused.
func (l *lab) applyHTTP(edit func(*spec.Proxy, *spec.Pool)) {
	l.Helper()
	l.apply(func(s *spec.Balancer, p *spec.Pool) {
		for i := range p.Members {
			p.Members[i].Address = netip.AddrPortFrom(p.Members[i].Address.Addr(), webPort)
		}
		onlyB := spec.Pool{ID: "only-b", Members: []spec.Member{p.Members[1]}}
		s.Listeners = []spec.Listener{{ID: "http", Port: 80, Pool: "p", Proxy: &spec.Proxy{HTTP: true}}}
		edit(s.Listeners[0].Proxy, p)
		s.Pools = append(s.Pools, onlyB)
	})
}

func (l *lab) lastFault() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fault
}

// get sends a request over a new connection. header is names and values in turn.
func (l *lab) get(url string, header ...string) (*http.Response, string, error) {
	transport := &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return l.dial("tcp", 1, 80, hostnettest.Timeout)
		},
	}
	request, _ := http.NewRequestWithContext(l.Context(), http.MethodGet, url, nil)
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, "", fmt.Errorf("%w; the fault is %v", err, l.lastFault())
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response, string(body), err
}

// expectHTTP sends a request twice. Each answer's status, location and body must begin with want.
func (l *lab) expectHTTP(want, url string, header ...string) *http.Response {
	l.Helper()
	var last *http.Response
	for range 2 {
		response, body, err := l.get(url, header...)
		hostnettest.Must(l, err)
		if got := fmt.Sprint(response.StatusCode, " ", response.Header.Get("Location"), body); !strings.HasPrefix(got, want) {
			l.Errorf("%s %q gives %q, want %q; the fault is %v", url, header, got, want, l.lastFault())
		}
		last = response
	}
	return last
}

// proxies returns the status files of the load balancer's HAProxy processes, by process ID.
func (l *lab) proxies() map[int]string {
	all := map[int]string{}
	paths, _ := filepath.Glob("/proc/[0-9]*")
	for _, path := range paths {
		if arguments, _ := os.ReadFile(path + "/cmdline"); strings.Contains(string(arguments), l.proxyDir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(path))
			status, _ := os.ReadFile(path + "/status")
			all[pid] = string(status)
		}
	}
	return all
}

// listeningSockets returns the inodes of the listening TCP sockets in the namespace of the only HAProxy.
func (l *lab) listeningSockets() (inodes []string) {
	const stateField, inodeField, listening = 3, 9, "0A"
	for pid := range l.proxies() {
		for _, name := range []string{"tcp", "tcp6"} {
			table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, name))
			hostnettest.Must(l, err)
			for line := range strings.Lines(string(table)) {
				if fields := strings.Fields(line); fields[stateField] == listening {
					inodes = append(inodes, fields[inodeField])
				}
			}
		}
	}
	return inodes
}

// Each kind of rule matches exactly its text, whatever that means in HAProxy's configuration.
func TestProxy_FollowsPolicies(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		const odd = `-f "a b" 'c' #d ${HOME} \n %[src]`
		when := func(kind, compare, key, value string) []spec.Condition {
			return []spec.Condition{{Type: kind, Compare: compare, Key: key, Value: value}}
		}
		l.applyHTTP(func(p *spec.Proxy, pool *spec.Pool) {
			pool.Members, p.ForwardedFor, p.ForwardedProto, p.ForwardedPort = pool.Members[:1], true, true, true
			p.Policies = []spec.Policy{
				{Pool: "only-b", Conditions: when("PATH", "STARTS_WITH", "", "/api")},
				{Pool: "only-b", Conditions: when("HEADER", "EQUAL_TO", "X-#$", odd)},
				{Pool: "only-b", Conditions: when("COOKIE", "CONTAINS", "beta", "es")},
				{Pool: "only-b", Conditions: when("PATH", "REGEX", "", `^/v\d+$`)},
				{URL: "https://new.example/a%20b?%[src]", Code: 301, Conditions: when("HOST_NAME", "EQUAL_TO", "", "Old.example")},
				{URL: "https://shop.example", Prefix: true, Code: 308, Conditions: when("HOST_NAME", "ENDS_WITH", "", ".shop")},
				{Conditions: append(when("FILE_TYPE", "EQUAL_TO", "", "sql"), spec.Condition{Type: "COOKIE", Compare: "EQUAL_TO", Key: "k", Value: "v", Invert: true})},
				{Conditions: when("HEADER", "CONTAINS", "User-Agent", `"Bad Bot"`)},
				{Conditions: when("HEADER", "CONTAINS", "User-Agent", `"KHTML, like"`)},
				{Conditions: when("HEADER", "EQUAL_TO", "Platform", `"Android"`)},
				{Conditions: when("PATH", "REGEX", "", `'^/quoted$'`)},
				{Conditions: when("COOKIE", "EQUAL_TO", "!#$%&*+.^_|~-", "v")},
				{}, // a policy without rules matches nothing
			}
		})
		l.expectHTTP("200 a"+l.far(1).Addr().String()+"http80", "http://web/")
		l.expectHTTP("200 b", "http://web/api/x")
		l.expectHTTP("200 b", "http://web/", "X-#$", odd)
		l.expectHTTP("200 a", "http://web/", "X-#$", "a b")
		l.expectHTTP("200 b", "http://web/", "Cookie", "beta=yes")
		l.expectHTTP("200 b", "http://web/v12")
		l.expectHTTP("200 a", "http://web/vd")
		l.expectHTTP("301 https://new.example/a%20b?%[src]", "http://old.example/api")
		l.expectHTTP("308 https://shop.example/cart?x", "http://my.shop/cart?x")
		l.expectHTTP("403", "http://web/api/dump.sql")
		l.expectHTTP("403", "http://web/", "User-Agent", "A Bad Bot/1.0")
		l.expectHTTP("403", "http://web/", "User-Agent", "Mozilla/5.0 (KHTML, like Gecko)")
		l.expectHTTP("403", "http://web/", "Platform", `"Android"`)
		l.expectHTTP("403", "http://web/quoted")
		l.expectHTTP("403", "http://web/", "Cookie", "!#$%&*+.^_|~-=v")
		l.expectHTTP("200 a", "http://web/dump.sql", "Cookie", "k=v")
	})
}

// A client returns to its member by either kind of cookie, also after a reload.
func TestProxy_RemembersCookies(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		for _, app := range []string{"", "session"} {
			apply := func(algorithm spec.Algorithm) {
				l.applyHTTP(func(_ *spec.Proxy, p *spec.Pool) { p.SetCookie, p.AppCookie, p.Algorithm = app == "", app, algorithm })
			}
			apply(spec.RoundRobin)
			l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
			response, member, err := l.get("http://web/login")
			hostnettest.Must(l, err)
			cookie := response.Cookies()[len(response.Cookies())-1].String()
			cookie, _, _ = strings.Cut(cookie, ";")
			l.expectHTTP("200 "+member, "http://web/", "Cookie", cookie)
			if app != "" && !testenv.Long {
				return
			} else if app != "" {
				time.Sleep(12 * time.Second) // A process hands over nothing while it still waits to learn from peers.
			}
			apply(spec.LeastConnections)
			l.await("the old process to hand over and end", func() bool { return len(l.proxies()) == 1 })
			l.expectHTTP("200 "+member, "http://web/", "Cookie", cookie)
		}
	})
}

// The client gets the certificate of the name that it asks for.
func TestProxy_TerminatesTLS(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		l.applyHTTP(func(p *spec.Proxy, pool *spec.Pool) {
			pool.Members, pool.Algorithm, p.ForwardedProto = pool.Members[:1], spec.HashSourceIPPort, true
			p.TLS = &spec.TLS{Versions: []string{"TLSv1.2"}, ALPN: []string{"h2", "http/1.1"}, Ciphers: []string{"TLS_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"}}
			for _, name := range []string{"one.example", "two.example"} {
				certificate, key := testenv.SelfSigned(l, name)
				p.TLS.Certificates = append(p.TLS.Certificates, spec.KeyPair(certificate+key))
			}
		})
		for host, want := range map[string]string{"two.example": "two.example", "other.example": "one.example"} {
			state := l.expectHTTP("200 ahttps", "https://"+host).TLS
			if got := state.PeerCertificates[0].DNSNames[0]; got != want || state.CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 {
				l.Errorf("%s gets the certificate of %s with %s", host, got, tls.CipherSuiteName(state.CipherSuite))
			}
		}
	})
}

// The member finds the client's address in the PROXY header.
func TestProxy_SendsTheProxyHeader(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		member := hostnettest.Listen(l, l.members["a"], 9000)
		for version, want := range map[int]string{1: " " + l.far(1).Addr().String() + " ", 2: string(l.far(1).Addr().AsSlice())} {
			l.apply(func(s *spec.Balancer, p *spec.Pool) {
				s.Listeners[0].Proxy, p.ProxyProtocol = &spec.Proxy{}, version
				p.Members = []spec.Member{{ID: "a", Weight: 1, Address: netip.AddrPortFrom(l.address(memberA), 9000)}}
			})
			l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
			client, err := l.dial("tcp", 1, 80, hostnettest.Timeout)
			hostnettest.Must(l, err)
			io.WriteString(client, "end")
			client.Close()
			conn, err := member.Accept()
			hostnettest.Must(l, err)
			got, _ := io.ReadAll(conn)
			if conn.Close(); !strings.Contains(string(got), want) || !strings.HasSuffix(string(got), "end") {
				l.Errorf("with version %d the member gets %q", version, got)
			}
		}
	})
}

// Requests arrive all the time, and one connection stays open, while the configuration changes and
// the daemon restarts. None fails. The restart leaves the process alone.
func TestProxy_ReloadsWithoutLosingAConnection(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		apply := func(weight int) { l.applyHTTP(func(_ *spec.Proxy, p *spec.Pool) { p.Members[0].Weight = weight }) }
		apply(1)
		idle, err := l.dial("tcp", 1, 80, hostnettest.Timeout)
		hostnettest.Must(l, err)
		askIdle := func() {
			io.WriteString(idle, "HEAD / HTTP/1.1\r\nHost: web\r\n\r\n")
			_, err := http.ReadResponse(bufio.NewReader(idle), &http.Request{Method: http.MethodHead})
			hostnettest.Must(l, err)
		}
		askIdle()
		sockets := l.listeningSockets()
		ctx, stop := context.WithCancel(l.Context())
		var clients sync.WaitGroup
		clients.Go(func() {
			for ctx.Err() == nil {
				if response, _, err := l.get("http://web/"); err != nil || response.StatusCode != http.StatusOK {
					l.Errorf("a request failed: %v", err)
					return
				}
			}
		})
		for weight := 2; weight <= 4; weight++ {
			apply(weight)
		}
		stop()
		clients.Wait()
		askIdle()
		idle.Close()
		l.await("the old processes to end", func() bool { return len(l.proxies()) == 1 })
		if now := l.listeningSockets(); len(now) == 0 || !slices.Equal(now, sockets) {
			l.Errorf("the listening sockets were %v and are %v; closing one resets the connections in its queue", sockets, now)
		}
		before := l.proxies()
		l.restart()
		apply(4)
		for pid, status := range l.proxies() {
			if before[pid] == "" || strings.Contains(status, "Uid:\t0") || !strings.Contains(status, "CapEff:\t0000000000000000") {
				l.Errorf("process %d is new or privileged:\n%s", pid, status)
			}
		}
		hostnettest.Must(l, l.balancers.Remove(l.Context(), "web"))
		l.await("HAProxy to end", func() bool { return len(l.proxies()) == 0 })
	})
}

// An earlier release stored expressions that HAProxy refuses. The fault names one, and all else is applied.
// If such a policy rejects requests, the former configuration stays.
func TestProxy_SkipsOnlyThePoliciesThatHAProxyRefuses(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		when := func(regex string) []spec.Condition {
			return []spec.Condition{{Type: "PATH", Compare: "REGEX", Value: regex}}
		}
		apply := func(member int, regexes ...string) {
			l.applyHTTP(func(p *spec.Proxy, pool *spec.Pool) {
				pool.Members = pool.Members[member : member+1]
				for _, regex := range regexes {
					p.Policies = append(p.Policies, spec.Policy{URL: "https://shop.example", Code: 302, Conditions: when(regex)})
				}
			})
			l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
		}
		for member, want := range []string{"200 a", "200 b"} {
			apply(member, `^/[\w-.]+/x`, "^/secret", "[:alpha:]")
			if err := l.lastFault(); err == nil || !strings.Contains(err.Error(), `'^/[\w-.]+/x'`) {
				l.Errorf("the fault is %v", err)
			}
			l.expectHTTP(want, "http://web/a/x")
			l.expectHTTP("302 https://shop.example", "http://web/secret")
		}
		for i, regex := range []string{"^/admin", `^/[\w-.]*admin`} {
			l.applyHTTP(func(p *spec.Proxy, _ *spec.Pool) { p.Policies = []spec.Policy{{Conditions: when(regex)}} })
			l.await("the old process to end", func() bool { return len(l.proxies()) == 1 })
			if err := l.lastFault(); (err != nil) != (i == 1) {
				l.Errorf("with %s, the fault is %v", regex, err)
			}
			l.expectHTTP("403", "http://web/admin")
		}
	})
}

// HAProxy refuses a certificate. The fault says so, and the old configuration serves.
func TestProxy_KeepsServingAfterARefusal(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		l.applyHTTP(func(_ *spec.Proxy, p *spec.Pool) { p.Members = p.Members[:1] })
		refused := &spec.TLS{Certificates: []spec.KeyPair{spec.KeyPair("text")}, Versions: []string{"TLSv1.2"}, ALPN: []string{"h2"}}
		l.applyHTTP(func(p *spec.Proxy, _ *spec.Pool) { p.TLS = refused })
		if err := l.lastFault(); err == nil || !strings.Contains(err.Error(), "HAProxy refused the configuration") {
			l.Errorf("the fault is %v", err)
		}
		l.expectHTTP("200 a", "http://web/")
		l.apply(func(s *spec.Balancer, _ *spec.Pool) { // A restriction takes effect although the refusal stays.
			only := netip.PrefixFrom(s.Address.Addr(), s.Address.Addr().BitLen())
			s.Listeners = []spec.Listener{{ID: "http", Port: 80, Pool: "p", Allowed: []netip.Prefix{only}, Proxy: &spec.Proxy{HTTP: true, TLS: refused}}}
		})
		if conn, err := l.dial("tcp", 1, 80, 300*time.Millisecond); err == nil || l.lastFault() == nil {
			l.Errorf("a client that is no longer allowed has the connection %v, and the fault is %v", conn, l.lastFault())
		}
		l.applyHTTP(func(_ *spec.Proxy, p *spec.Pool) { p.Members = p.Members[1:] })
		hostnettest.Must(l, l.lastFault())
	})
}

// A member fails, which needs no reload. Then HAProxy is killed, and returns without that member.
func TestProxy_FollowsHealthAndIsRestarted(t *testing.T) {
	testenv.Slow(t)
	withHAProxy(t, func(l *lab) {
		l.applyHTTP(func(_ *spec.Proxy, p *spec.Pool) {
			p.Members[1].Probe = netip.AddrPortFrom(l.address(memberB), 1)
			p.Monitor = &spec.Monitor{Type: spec.ProbeTCP, Delay: 20 * time.Millisecond, Timeout: hostnettest.Timeout, Rise: 1, Fall: 1}
		})
		before := l.proxies()
		l.awaitReport("b")
		l.expectHTTP("200 a", "http://web/")
		for pid := range before {
			hostnettest.Must(l, syscall.Kill(pid, syscall.SIGKILL))
			l.await("HAProxy to end", func() bool { return l.proxies()[pid] == "" })
		}
		l.await("a new HAProxy", func() bool { _, _, err := l.get("http://web/"); return err == nil })
		l.expectHTTP("200 a", "http://web/")
	})
}

// A listener moves from the kernel to HAProxy and back. Its connections and its counters stay.
func TestTraffic_IsCountedWhoeverForwards(t *testing.T) {
	withHAProxy(t, func(l *lab) {
		open := map[net.Conn]string{}
		for _, proxy := range []*spec.Proxy{nil, {}, nil} {
			l.apply(func(s *spec.Balancer, _ *spec.Pool) { s.Listeners[0].ID, s.Listeners[0].Proxy = "tcp", proxy })
			conn, name := l.connect("tcp")
			open[conn] = name
		}
		for conn, name := range open {
			l.expectAnswer(conn, name)
		}
		l.connect("udp")
		traffic, err := l.balancers.Traffic(l.Context(), "web")
		hostnettest.Must(l, err)
		if got := traffic["tcp"]; got.Total != 3 || got.Active != 3 || got.BytesIn < 3*4*40 || got.BytesOut < 3*3*40 || traffic[""].Total != 1 {
			l.Errorf("the traffic is %+v", traffic)
		}
	})
}
