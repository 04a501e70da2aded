package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// TrustedProxies are the addresses of reverse proxies whose X-Forwarded headers a node believes.
type TrustedProxies []netip.Prefix

func (p TrustedProxies) contains(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(ip) })
}

func (p TrustedProxies) sent(remoteAddr string) bool {
	from, err := netip.ParseAddrPort(remoteAddr)
	return err == nil && p.contains(from.Addr())
}

// Wrap returns a handler that shows h each request of a trusted proxy as the client sent it. The
// request's RemoteAddr, Host and rest.Scheme come from X-Forwarded-For, -Host, -Port and -Proto. A
// header that is missing or malformed changes nothing, and neither does one from another source.
func (p TrustedProxies) Wrap(h http.Handler) http.Handler {
	if len(p) == 0 {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.sent(r.RemoteAddr) {
			scheme := strings.ToLower(lastValue(r.Header, "X-Forwarded-Proto"))
			if scheme = forwardedSchemes[scheme]; scheme == "" {
				scheme = rest.Scheme(r)
			}
			r = r.WithContext(rest.WithScheme(r.Context(), scheme))
			r.RemoteAddr, r.Host = p.client(r), forwardedHost(r, scheme)
		}
		h.ServeHTTP(w, r)
	})
}

var (
	// Some proxies, such as Traefik, name the WebSocket's scheme in a handshake.
	forwardedSchemes = map[string]string{"http": "http", "https": "https", "ws": "http", "wss": "https"}
	defaultPorts     = map[string]uint64{"http": 80, "https": 443}
	hostAndPort      = lazyregexp.New(`^([A-Za-z0-9_.-]{1,253}|\[[0-9A-Fa-f:.]{2,45}\])(:[0-9]{1,5})?$`)
)

// lastValue returns the value that the nearest proxy added. Earlier ones may be the client's own.
func lastValue(h http.Header, name string) string {
	all := strings.Join(h.Values(name), ",")
	return strings.TrimSpace(all[strings.LastIndexByte(all, ',')+1:])
}

// client returns the last address in X-Forwarded-For that is not a trusted proxy's. Each proxy
// appends its own client, so everything before that address is unverified.
func (p TrustedProxies) client(r *http.Request) string {
	client := r.RemoteAddr
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")) {
		hop = strings.TrimSpace(hop)
		from, err := netip.ParseAddrPort(hop)
		if err != nil {
			ip, err := netip.ParseAddr(strings.Trim(hop, "[]"))
			if err != nil {
				break
			}
			from = netip.AddrPortFrom(ip, 0)
		}
		client = netip.AddrPortFrom(from.Addr().Unmap().WithZone(""), from.Port()).String()
		if !p.contains(from.Addr()) {
			break
		}
	}
	return client
}

// forwardedHost returns the host that the client asked for. It leaves out the scheme's default
// port, as a browser does in the Origin header.
func forwardedHost(r *http.Request, scheme string) string {
	u := url.URL{Host: r.Host}
	if host := lastValue(r.Header, "X-Forwarded-Host"); hostAndPort.MatchString(host) {
		u.Host = host
	}
	port, err := strconv.ParseUint(lastValue(r.Header, "X-Forwarded-Port"), 10, 16)
	if err != nil || port == 0 {
		port, err = strconv.ParseUint(u.Port(), 10, 16)
	}
	if err != nil || u.Host == "" {
		return u.Host
	}
	host := net.JoinHostPort(u.Hostname(), strconv.FormatUint(port, 10))
	if port == defaultPorts[scheme] {
		return host[:strings.LastIndexByte(host, ':')]
	}
	return host
}

// ShareListener is like the function ShareListener, but does not limit the proxies, each of which
// carries the connections of many clients.
func (p TrustedProxies) ShareListener(l net.Listener, share Share) net.Listener {
	shared := newShareListener(l, share)
	shared.exempt = p
	return shared
}
