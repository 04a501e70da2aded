package haproxy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/l7value"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/tlscipher"
)

const (
	defaultMaxConnections = 20_000

	// longestTimeout stands for no timeout. HAProxy keeps one in 31 bits of milliseconds.
	longestTimeout = 24 * 24 * time.Hour

	// serverIDs is the number of IDs that HAProxy's consistent hashing tells apart.
	serverIDs = 1 << 20
)

// preamble takes the number of threads and of connections. Through the local peer, an old process
// hands the remembered cookies to the new one.
const preamble = `global
	user haproxy
	group haproxy
	chroot ` + jailName + `
	stats socket unix@` + socketName + ` mode 600 level admin expose-fd listeners
	localpeer local
	nbthread %d
	maxconn %d
	no strict-limits
	tune.ssl.cachesize 5000

peers reload
	peer local 127.0.0.1:1024

defaults
	retries 3
	option redispatch
	option allbackups
	option idle-close-on-response
`

// config is the files of one HAProxy.
type config struct {
	text    strings.Builder
	files   map[string][]byte // those that text names; a name follows from the content
	servers map[string]string // the ID of the member of each "backend/server"

	spec     *spec.Balancer
	failed   []string
	backends map[string]*backend
}

// backend is a pool in one mode. Listeners share it, with the longest of their timeouts.
type backend struct {
	pool            *spec.Pool
	http            bool
	connect, member time.Duration
}

// render returns the configuration of the listeners that have a Proxy, or nil if there are none.
// failed are the sorted IDs of the members that it starts without.
func render(s *spec.Balancer, failed []string) *config {
	if !slices.ContainsFunc(s.Listeners, func(l spec.Listener) bool { return l.Proxy != nil }) {
		return nil
	}
	c := &config{files: map[string][]byte{}, servers: map[string]string{}, spec: s, failed: failed, backends: map[string]*backend{}}
	fmt.Fprintf(&c.text, preamble, cmp.Or(s.Threads, 1), cmp.Or(s.MaxConnections, defaultMaxConnections))
	for _, l := range s.Listeners {
		if l.Proxy != nil {
			c.frontend(l)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.backends)) {
		c.backend(name, c.backends[name])
	}
	return c
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content))[:32] }

// word returns any text as one word of the configuration.
func word(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("/.:_-", c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\x%02x`, c)
		}
	}
	return b.String()
}

func (c *config) line(format string, args ...any) { fmt.Fprintf(&c.text, "\t"+format+"\n", args...) }

func (c *config) file(suffix string, content []byte) string {
	name := digest(content) + suffix
	c.files[name] = content
	return name
}

func mode(http bool) string {
	if http {
		return "http"
	}
	return "tcp"
}

func limited(timeout time.Duration) time.Duration {
	return min(cmp.Or(timeout, longestTimeout), longestTimeout)
}

func (c *config) frontend(l spec.Listener) {
	p := l.Proxy
	fmt.Fprintf(&c.text, "\nfrontend %s\n", spec.Token(l.ID))
	c.line("mode %s", mode(p.HTTP))
	options := c.tlsOptions(p.TLS)
	if c.spec.Address.Addr().Is6() {
		// Linux sets this option on a socket that is bound to one IPv6 address. A new process takes
		// over only sockets whose options match, and any other resets its queue when it is closed.
		options += " v6only"
	}
	c.line("bind %s:%d%s", c.spec.Address.Addr(), l.Port, options)
	c.line("timeout client %d", limited(p.ClientTimeout).Milliseconds())
	if l.ConnectionLimit > 0 {
		c.line("maxconn %d", min(l.ConnectionLimit, cmp.Or(c.spec.MaxConnections, defaultMaxConnections)))
	}
	if slices.ContainsFunc(c.spec.Pools, func(p spec.Pool) bool { return p.Algorithm == spec.HashSourceIPPort }) {
		c.line("tcp-request session set-var(sess.port) src_port")
	}
	if p.ForwardedFor {
		c.line("option forwardfor")
	}
	if p.ForwardedPort {
		c.line("http-request set-header X-Forwarded-Port %d", l.Port)
	}
	if p.ForwardedProto {
		c.line("http-request set-header X-Forwarded-Proto %s", map[bool]string{false: "http", true: "https"}[p.TLS != nil])
	}
	c.policies(l)
	if name := c.use(l, l.Pool); name != "" {
		c.line("default_backend %s", name)
	}
}

func (c *config) tlsOptions(t *spec.TLS) string {
	if t == nil {
		return ""
	}
	var list []byte
	for _, pair := range t.Certificates {
		list = fmt.Appendln(list, c.file(".pem", pair))
	}
	// Earlier releases stored lists without a usable cipher. OpenSSL's own default has weak ones.
	ciphers := tlscipher.ByVersion(t.Ciphers, t.Versions)
	if len(ciphers) == 0 {
		ciphers = tlscipher.ByVersion(strings.Split(tlscipher.Default, ":"), t.Versions)
	}
	options := fmt.Sprintf(" ssl crt-list %s alpn %s", c.file(".list", list), word(strings.Join(t.ALPN, ",")))
	switch v12, v13 := word(ciphers[tlscipher.TLS12]), word(ciphers[tlscipher.TLS13]); {
	case v12 == "":
		options += " ssl-min-ver TLSv1.3 ssl-max-ver TLSv1.3 ciphersuites " + v13
	case v13 == "":
		options += " ssl-min-ver TLSv1.2 ssl-max-ver TLSv1.2 ciphers " + v12
	default:
		options += " ssl-min-ver TLSv1.2 ssl-max-ver TLSv1.3 ciphers " + v12 + " ciphersuites " + v13
	}
	return options
}

// policies writes a listener's policies. As in Octavia, those that reject come first, then those
// that redirect, and then those that choose a pool.
func (c *config) policies(l spec.Listener) {
	var denials, redirects, choices []string
	for i, p := range l.Proxy.Policies {
		when := "if"
		for j, condition := range p.Conditions {
			name := fmt.Sprintf("policy%d_rule%d", i+1, j+1)
			what, text := criterion(condition), comparedText(condition)
			c.line("acl %s %s -- %s", name, what, word(text))
			// req.hdr splits a header at commas, so no part has one. Either line of an ACL can match.
			if condition.Type == "HEADER" && strings.Contains(repetition.ReplaceAllString(text, ""), ",") {
				c.line("acl %s %s -- %s", name, strings.Replace(what, "req.hdr", "req.fhdr", 1), word(text))
			}
			// A client that sends the quotation marks too is not let through either.
			if rejects(p) && !condition.Invert && condition.Compare != "REGEX" && text != condition.Value {
				c.line("acl %s %s -- %s", name, what, word(condition.Value))
			}
			if condition.Invert {
				name = "!" + name
			}
			when += " " + name
		}
		switch {
		case len(p.Conditions) == 0:
		case p.URL != "": // Unlike "http-request redirect", this keyword gives "%" no meaning.
			kind := map[bool]string{false: "location", true: "prefix"}[p.Prefix]
			redirects = append(redirects, fmt.Sprintf("redirect %s %s code %d %s", kind, word(p.URL), p.Code, when))
		case rejects(p):
			denials = append(denials, "http-request deny "+when)
		default:
			if name := c.use(l, p.Pool); name != "" {
				choices = append(choices, "use_backend "+name+" "+when)
			}
		}
	}
	for _, rule := range slices.Concat(denials, redirects, choices) {
		c.line("%s", rule)
	}
}

func rejects(p spec.Policy) bool { return p.URL == "" && p.Pool == "" }

// repetition is the part of a regular expression in which a comma is not text.
var repetition = lazyregexp.New(`\{\d+,\d*\}`)

func comparedText(c spec.Condition) string { return l7value.Text(c.Type, c.Compare, c.Value) }

// criterion returns what a condition looks at, and how it compares that.
func criterion(c spec.Condition) string {
	match := map[string]string{"EQUAL_TO": "str", "STARTS_WITH": "beg", "ENDS_WITH": "end", "CONTAINS": "sub", "REGEX": "reg"}[c.Compare]
	switch {
	case c.Type == "HOST_NAME":
		return "req.hdr(host) -i -m " + match
	case c.Type == "HEADER":
		return "req.hdr(" + word(c.Key) + ") -m " + match
	case c.Type == "COOKIE":
		return "req.cook(" + word(c.Key) + ") -m " + match
	case c.Type == "FILE_TYPE" && match == "str":
		return "path -m end"
	}
	return "path -m " + match
}

// use returns the name of the backend through which a listener uses a pool, or "" if the pool is down.
func (c *config) use(l spec.Listener, pool string) string {
	i := slices.IndexFunc(c.spec.Pools, func(p spec.Pool) bool { return p.ID == pool })
	if i < 0 {
		return ""
	}
	p := &c.spec.Pools[i]
	http := l.Proxy.HTTP || p.HTTP && (p.SetCookie || p.AppCookie != "")
	name := mode(http) + "_" + spec.Token(pool)
	b := cmp.Or(c.backends[name], &backend{pool: p, http: http})
	b.connect, b.member = max(b.connect, limited(l.ConnectTimeout)), max(b.member, limited(l.Proxy.MemberTimeout))
	c.backends[name] = b
	return name
}

func (c *config) backend(name string, b *backend) {
	p := b.pool
	fmt.Fprintf(&c.text, "\nbackend %s\n", name)
	c.line("mode %s", mode(b.http))
	c.line("timeout connect %d", b.connect.Milliseconds())
	c.line("timeout server %d", b.member.Milliseconds())
	c.line("balance %s", map[spec.Algorithm]string{
		spec.RoundRobin: "roundrobin", spec.LeastConnections: "leastconn",
		spec.HashSourceIP: "source", spec.HashSourceIPPort: "hash src,concat(:,sess.port)",
	}[p.Algorithm])
	c.line("hash-type consistent sdbm avalanche")
	if b.http && p.SetCookie {
		c.line("cookie SRV insert indirect nocache")
	}
	if b.http && p.AppCookie != "" {
		c.line("stick-table type string len 64 size 10k peers reload")
		c.line("stick store-response res.cook(%s),sha1,hex", word(p.AppCookie))
		c.line("stick match req.cook(%s),sha1,hex", word(p.AppCookie))
	}
	taken, weights := map[uint32]bool{}, c.weights(p)
	for i, m := range p.Members {
		server := spec.Token(m.ID)
		c.servers[name+"/"+server] = m.ID
		options := []string{"", " send-proxy", " send-proxy-v2"}[p.ProxyProtocol]
		if b.http && p.SetCookie {
			options += " cookie " + server
		}
		if m.Backup {
			options += " backup"
		}
		if _, down := slices.BinarySearch(c.failed, m.ID); down {
			options += " disabled"
		}
		c.line("server %s %s:%d id %d weight %d%s", server, m.Address.Addr(), m.Address.Port(), serverID(m.ID, taken), weights[i], options)
	}
}

// serverID returns a number that does not depend on a member's position. Hashes and remembered
// cookies lead to it, so clients stay with their member when others come or go.
func serverID(member string, taken map[uint32]bool) uint32 {
	h := fnv.New32a()
	h.Write([]byte(member))
	id := h.Sum32() % serverIDs
	for id == 0 || taken[id] {
		id = (id + 1) % serverIDs
	}
	taken[id] = true
	return id
}
