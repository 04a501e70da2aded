// Package fetch downloads a file from a user-supplied URL and prevents server-side request forgery.
//
// A node can reach addresses that its users cannot: its own services, the management network and a
// provider's metadata service. The client therefore checks the address at the moment of dialing. It
// allows only public addresses on the web ports, and addresses that the operator has allowed. This
// also covers redirects and DNS rebinding. Proxies from the environment are ignored, because a
// proxy would dial without the check.
//
// Webhooks follow the same rules. Mail servers have wider ones: see DialMail.
//
// The non-public blocks are those of IANA's special-purpose registries (RFC 6890 and its updates).
//
// A Client is safe for concurrent use.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	dialTimeout   = 10 * time.Second
	answerTimeout = 30 * time.Second // to the first byte of the answer
	maxHeader     = 64 << 10
	maxRedirects  = 5
)

// refusal is why an address is not asked. Its text is for the user.
type refusal string

func (r refusal) Error() string { return string(r) }

// special are blocks that are not for everybody, beside those that netip knows by name.
// 168.63.129.16 is where Azure serves its hosts.
var special = prefixes("168.63.129.16/32", "0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "240.0.0.0/4",
	"::/96", "64:ff9b::/96", "64:ff9b:1::/48", "100::/64", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20", "5f00::/16", "fec0::/10")

func prefixes(all ...string) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range all {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}

// Client fetches files.
type Client struct {
	inside []netip.Prefix
	ours   func(netip.Addr) bool
	http   *http.Client

	servicePorts []uint16 // see WithServicePorts
}

// New makes a client that reaches the public internet but for addresses that are ours, and the blocks of addresses that the operator names, on any port there.
func New(inside []netip.Prefix, ours func(netip.Addr) bool) *Client {
	c := &Client{inside: inside, ours: ours}
	dialer := &net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error { return c.mayDial(address) }}
	c.http = &http.Client{
		Transport: &http.Transport{
			DialContext: dialer.DialContext, TLSHandshakeTimeout: dialTimeout, ResponseHeaderTimeout: answerTimeout, MaxResponseHeaderBytes: maxHeader,
			DisableCompression: true, DisableKeepAlives: true, // a file that is small on the wire stays so
		},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return refusal("it redirects too often")
			}
			if via[0].URL.Scheme == "https" && r.URL.Scheme != "https" {
				return refusal("it redirects from HTTPS to an address that nothing authenticates")
			}
			return check(r.URL)
		},
	}
	return c
}

// Check refuses what is no address of a file on the web. Whether it may be reached shows when it is asked.
func Check(address string) error {
	_, err := checked(address)
	return err
}

// checked reads an address as people write it, and checks it.
func checked(address string) (*url.URL, error) {
	u, err := usertext.URL(address)
	if err != nil {
		if other, notURL := url.Parse(address); notURL == nil && check(other) != nil {
			return nil, check(other)
		}
		return nil, refusal(err.Error())
	}
	return u, check(u)
}

func check(u *url.URL) error {
	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return refusal("its scheme is neither http nor https")
	case u.Hostname() == "":
		return refusal("it names no host")
	case u.User != nil:
		return refusal("it contains a user name or password")
	}
	return nil
}

// mayDial looks at where a connection goes.
func (c *Client) mayDial(address string) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("check address: %w", err)
	}
	ip := to.Addr().Unmap().WithZone("")
	if slices.ContainsFunc(c.inside, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return nil
	}
	if !public(ip) || c.ours(ip) {
		return refusal("it resolves to an address that is not public")
	}
	if to.Port() != 80 && to.Port() != 443 {
		return refusal("its port is neither 80 nor 443")
	}
	return nil
}

func public(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !slices.ContainsFunc(special, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// bare takes out of an error what is not for everybody who sees the image: the address, which may hold a signature, and which name server the node asks.
func bare(err error) error {
	if u := (*url.Error)(nil); errors.As(err, &u) {
		err = u.Err
	}
	if d := (*net.DNSError)(nil); errors.As(err, &d) {
		return errors.New("its host name does not resolve")
	}
	return err
}

// Open asks for a file, and gives its bytes and how many there are; -1: that is not said. They come as long as ctx lasts. The caller closes them. A Refusal says that the address is
// not to be asked.
func (c *Client) Open(ctx context.Context, address string) (io.ReadCloser, int64, error) {
	u, err := checked(address)
	if err != nil {
		return nil, 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, 0, refusal("it is not a URL")
	}
	res, err := c.http.Do(req)
	if err != nil {
		var refusal refusal
		if errors.As(err, &refusal) {
			return nil, 0, refusal
		}
		return nil, 0, fmt.Errorf("fetch: %w", bare(err))
	}
	if res.StatusCode != http.StatusOK {
		res.Body.Close()
		return nil, 0, fmt.Errorf("fetch: the server returned %s", res.Status)
	}
	return res.Body, res.ContentLength, nil
}
