package fetch

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func nobody(netip.Addr) bool { return false }

// Everything that a node reaches and its users do not is refused, in each way of writing it.
func TestMayDial_OnlyThePublicInternet(t *testing.T) {
	c := New(prefixes("10.9.0.0/16"), func(ip netip.Addr) bool { return ip == netip.MustParseAddr("93.184.215.15") })
	for address, want := range map[string]bool{
		"93.184.215.14:443": true, "[2606:2800:21f:cb07:6820:80da:af6b:8b2c]:80": true, "93.184.215.14:22": false, "93.184.215.14:8774": false, "93.184.215.15:443": false, "168.63.129.16:80": false,
		"127.0.0.1:80": false, "127.8.8.8:80": false, "[::1]:80": false, "[::ffff:127.0.0.1]:80": false, "0.0.0.0:80": false, "[::]:80": false,
		"169.254.169.254:80": false, "[fe80::1%eth0]:80": false, "224.0.0.1:80": false, "[ff02::1]:80": false, "255.255.255.255:80": false,
		"10.0.0.1:80": false, "172.16.0.1:80": false, "192.168.1.1:80": false, "[::ffff:10.0.0.1]:80": false, "[fd00::1]:80": false,
		"100.64.0.1:80": false, "198.18.0.1:80": false, "[64:ff9b::a00:1]:80": false, "[2002:a00:1::]:80": false, "[::10.0.0.1]:80": false, "[fec0::1]:80": false,
		"10.9.0.1:80": true, "10.9.0.1:8080": true, "[::ffff:10.9.0.1]:80": true, "10.10.0.1:80": false,
	} {
		err := c.mayDial(address)
		var refusal refusal
		if (err == nil) != want || err != nil && !errors.As(err, &refusal) {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestCheck_RefusesWhatIsNoFileOnTheWeb(t *testing.T) {
	for address, want := range map[string]bool{
		"https://example.org/disk.qcow2": true, "http://example.org:443/": true, "http://[::1]/": true, // that it may not be reached shows later
		"file:///etc/passwd": false, "ftp://example.org/x": false, "gopher://x": false, "": false, "https://": false, "http:///x": false, "https://me:secret@example.org/": false, "http://a b/": false, "/x": false,
	} {
		if err := Check(address); (err == nil) != want {
			t.Errorf("%q: %v", address, err)
		}
	}
}

// service is a web server on loopback, which counts who asks it.
type service struct {
	*httptest.Server
	asked int
}

func serve(t *testing.T, answer http.HandlerFunc) *service {
	s := &service{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.asked++
		answer(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

// An address leads to a server that is not for users: by its number, by a name, and by one that leads elsewhere when it is used than when it was looked at.
func TestOpen_AsksNobodyInside(t *testing.T) {
	inner := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "secret") })
	innerPort := inner.URL[strings.LastIndex(inner.URL, ":"):]
	c := New([]netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}, nobody)
	dial := c.http.Transport.(*http.Transport).DialContext
	c.http.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		switch host, port, _ := net.SplitHostPort(address); host { // a resolver that the user has in hand
		case "rebinds.example":
			return dial(ctx, network, "127.0.0.1:"+port)
		default:
			return dial(ctx, network, address)
		}
	}
	for _, address := range []string{inner.URL, "http://localhost" + innerPort, "http://rebinds.example" + innerPort, "http://[::ffff:127.0.0.1]" + innerPort} {
		var refusal refusal
		if _, _, err := c.Open(t.Context(), address); !errors.As(err, &refusal) {
			t.Errorf("%s: %v", address, err)
		}
	}
	if inner.asked > 0 {
		t.Errorf("the inner server was asked %d times", inner.asked)
	}
}

// What the operator has named is fetched, through redirects, without a proxy.
func TestOpen_GivesTheFile(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://127.0.0.1:1")
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/file", http.StatusFound)
		case "/round":
			http.Redirect(w, r, "/round", http.StatusFound)
		case "/elsewhere":
			http.Redirect(w, r, "http://169.254.169.254/latest/meta-data", http.StatusFound)
		case "/scheme":
			http.Redirect(w, r, "file:///etc/passwd", http.StatusFound)
		case "/file":
			_, _ = io.WriteString(w, "kilonova")
		default:
			http.NotFound(w, r)
		}
	})
	c := New(prefixes("127.0.0.0/8"), nobody)
	body, size, err := c.Open(t.Context(), s.URL+"/moved")
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != "kilonova" || size != 8 || err != nil {
		t.Errorf("got %q of %d bytes, %v", got, size, err)
	}
	for path, refused := range map[string]bool{"/round": true, "/elsewhere": true, "/scheme": true, "/none": false} {
		var refusal refusal
		if _, _, err := c.Open(t.Context(), s.URL+path); err == nil || errors.As(err, &refusal) != refused {
			t.Errorf("%s: %v", path, err)
		}
	}
	s.Close()
	for _, address := range []string{s.URL + "/file?signature=secret", "http://nowhere.invalid/file?signature=secret"} {
		if _, _, err := c.Open(t.Context(), address); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// TLS is all that authenticates a download, so a redirect must not leave it.
func TestOpen_FollowsNoRedirectFromHTTPSToHTTP(t *testing.T) {
	plain := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "forged") })
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusFound))
	defer secure.Close()
	c := New(prefixes("127.0.0.0/8"), nobody)
	c.http.Transport.(*http.Transport).TLSClientConfig = secure.Client().Transport.(*http.Transport).TLSClientConfig
	var refusal refusal
	if _, _, err := c.Open(t.Context(), secure.URL); !errors.As(err, &refusal) || plain.asked > 0 {
		t.Errorf("the plain server was asked %d times: %v", plain.asked, err)
	}
}
