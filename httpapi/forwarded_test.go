package httpapi

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

var someProxies = TrustedProxies{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("2001:db8::1/128")}

// forward returns the client and the base URL that a handler behind someProxies sees.
func forward(from, forwardedFor, proto, host, port string) (client, base string) {
	r := httptest.NewRequest(http.MethodGet, "https://node:8774/", nil)
	r.RemoteAddr = from
	r.Header = http.Header{
		"X-Forwarded-For": {forwardedFor}, "X-Forwarded-Proto": {proto}, "X-Forwarded-Host": {host}, "X-Forwarded-Port": {port},
	}
	someProxies.Wrap(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		client, base = r.RemoteAddr, rest.BaseURL(r)
	})).ServeHTTP(nil, r)
	return client, base
}

func TestTrustedProxies_AreTheOnlyOnesBelieved(t *testing.T) {
	for _, x := range [][7]string{
		// from, For, Proto, Host, Port; then the client and the base URL
		{"192.0.2.9:1", "192.0.2.7", "http", "cloud.test", "80", "192.0.2.9:1", "https://node:8774"},
		{"[2001:db8::2]:1", "192.0.2.7", "", "", "", "[2001:db8::2]:1", "https://node:8774"},
		{"10.0.0.1:1", "", "", "", "", "10.0.0.1:1", "https://node:8774"},
		{"10.0.0.1:1", "192.0.2.7", "HTTP", "cloud.test", "", "192.0.2.7:0", "http://cloud.test"},
		{"10.0.0.1:1", "192.0.2.66, 192.0.2.7, 10.0.0.2", "https", "x, cloud.test", "443", "192.0.2.7:0", "https://cloud.test"},
		{"10.0.0.1:1", "192.0.2.7:55", "wss", "cloud.test:1", "8443", "192.0.2.7:55", "https://cloud.test:8443"},
		{"[2001:db8::1]:1", "2001:db8:5::7", "", "[2001:db8::5]:443", "", "[2001:db8:5::7]:0", "https://[2001:db8::5]"},
		{"10.0.0.1:1", "192.0.2.66, unknown", "ftp", "a/b@c", "99999", "10.0.0.1:1", "https://node:8774"},
	} {
		if client, base := forward(x[0], x[1], x[2], x[3], x[4]); client != x[5] || base != x[6] {
			t.Errorf("%q: the client is %s at %s", x, client, base)
		}
	}
}

func TestTrustedProxies_HaveNoShareOfConnections(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := TrustedProxies{netip.MustParsePrefix("127.0.0.1/32")}.ShareListener(inner, Share{Open: 1, Burst: 1, Rate: 1})
	defer l.Close()
	for range 3 {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		if _, limited := server.(*sharedConn); limited {
			t.Fatal("the proxy's connection counts against a share")
		}
	}
}

func FuzzForwardedHeaders(f *testing.F) {
	f.Add("192.0.2.7, [::1]:5", "https", "cloud.test:443", "443")
	f.Add("fe80::1%\n", "", "a\r\nb", "-1")
	f.Fuzz(func(t *testing.T, forwardedFor, proto, host, port string) {
		client, base := forward("10.0.0.1:1", forwardedFor, proto, host, port)
		if from, err := netip.ParseAddrPort(client); err != nil || from.Addr().Zone() != "" {
			t.Fatalf("the client is %q", client)
		}
		if u, err := url.Parse(base); err == nil && (u.Path != "" || u.User != nil || defaultPorts[u.Scheme] == 0) {
			t.Fatalf("the base URL is %q", base)
		}
	})
}
