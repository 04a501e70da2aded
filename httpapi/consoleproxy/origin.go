package consoleproxy

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Origin is a site whose pages may open consoles (RFC 6454). Use ParseOrigin to make one.
type Origin struct {
	scheme, host, port string // an empty scheme or port matches any
}

var (
	hostNames    = lazyregexp.New(`^[a-z0-9_]([a-z0-9_.-]*[a-z0-9_])?$`)
	defaultPorts = map[string]string{"http": "80", "https": "443"}
)

// ParseOrigin reads an allowed origin. With a scheme, as in https://horizon.example.com, it matches
// that scheme and port only. Without one it matches HTTP and HTTPS, and any port unless it names one.
func ParseOrigin(text string) (Origin, error) {
	address := strings.ToLower(usertext.Trim(text))
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	if u, err := url.Parse(address); err == nil {
		_, notAddress := netip.ParseAddr(u.Hostname())
		onlySite := u.User == nil && strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.Fragment == ""
		web := u.Scheme == "" || defaultPorts[u.Scheme] != ""
		if onlySite && web && (notAddress == nil || hostNames.MatchString(u.Hostname())) {
			return Origin{u.Scheme, u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])}, nil
		}
	}
	return Origin{}, fmt.Errorf("%q is not a host name or an origin such as https://horizon.example.com, "+
		"which has no path and no wildcard", text)
}

// allows reports whether a page may open consoles. A request without an Origin header does not
// come from a browser and is allowed.
func (p *Proxy) allows(r *http.Request) bool {
	header := r.Header.Get("Origin")
	if header == "" {
		return true
	}
	if u, err := url.Parse(header); err == nil && u.Host != "" && strings.EqualFold(u.Host, r.Host) {
		return true
	}
	page, err := ParseOrigin(header)
	if err != nil || page.scheme == "" {
		return false
	}
	for _, o := range p.origins {
		if o.host == page.host && cmp.Or(o.scheme, page.scheme) == page.scheme && cmp.Or(o.port, page.port) == page.port {
			return true
		}
	}
	return false
}
