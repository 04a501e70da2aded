package cluster

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The limits of one load balancer.
const (
	maxBalancerListeners = 100
	maxBalancerPools     = 100
	maxBalancerMembers   = 5000 // of all its pools together
	MaxPoolMembers       = 1000

	maxAllowedPrefixes = 256 // of a listener
	maxMemberWeight    = 256
	maxMonitorRetries  = 10
	maxMonitorSeconds  = 24 * 60 * 60
	maxMonitorPath     = 2048
	maxTimeoutMillis   = 24 * 24 * 60 * 60 * 1000 // as in Octavia
)

// checkBalancer checks a whole load balancer, whose virtual IP is on the given subnet. The messages
// use the API's names of the attributes.
func (t *tables) checkBalancer(b *LoadBalancer, subnet *Subnet) *Error {
	if err := firstOf(
		b.check(),
		checkAmount("The number of listeners", int64(len(b.Listeners)), 0, maxBalancerListeners),
		checkAmount("The number of pools", int64(len(b.Pools)), 0, maxBalancerPools),
		checkAmount("The number of members of a load balancer", int64(len(b.Members)), 0, maxBalancerMembers),
		checkAmount("The number of health monitors", int64(len(b.Monitors)), 0, maxBalancerPools),
	); err != nil {
		return err
	}
	for _, p := range b.All() {
		if err := p.check(); err != nil {
			return err
		}
	}
	for _, p := range b.Pools {
		if err := firstOf(
			oneOf("protocol", p.Protocol, BalanceTCP, BalanceUDP, BalanceHTTP, BalanceHTTPS, BalanceProxy, BalanceProxyV2),
			oneOf("lb_algorithm", p.Algorithm, BalanceRoundRobin, BalanceSourceIP, BalanceSourceIPPort, BalanceLeastConnections),
			p.checkProxyOptions(),
			p.UnusedTLS.check(),
		); err != nil {
			return err
		}
	}
	cidr, _ := netip.ParsePrefix(subnet.CIDR)
	return firstOf(checkListeners(b, cidr.Addr().Is4()), checkBalancerMembers(b, cidr.Addr().Is4(), t.allKnow(commandSet15)),
		checkNoMemberLoops(b), t.checkMonitors(b), checkPolicies(b), checkCertificateBytes(b))
}

func (a *BalancerAttributes) check() *Error {
	return firstOf(
		checkText("name", a.Name),
		checkLines("description", a.Description, maxText),
		checkTexts("tags", a.Tags, maxTags, maxText),
	)
}

func missingPool(id string) *Error { return Errorf(NotFound, "Pool %.64s not found.", id) }

func checkListeners(b *LoadBalancer, ipv4 bool) *Error {
	for i, l := range b.Listeners {
		if err := firstOf(
			oneOf("protocol", l.Protocol, BalanceTCP, BalanceUDP, BalanceHTTP, BalanceHTTPS, BalanceTerminatedHTTPS),
			checkAmount("protocol_port", int64(l.Port), 1, 65535),
			checkAmount("connection_limit", int64(l.ConnectionLimit), -1, maxAmount),
			checkAmount("timeout_client_data", int64(l.ClientTimeoutMillis), 0, maxTimeoutMillis),
			checkAmount("timeout_member_data", int64(l.MemberTimeoutMillis), 0, maxTimeoutMillis),
			checkAmount("timeout_member_connect", int64(l.ConnectTimeoutMillis), 0, maxTimeoutMillis),
			checkAmount("The number of allowed_cidrs", int64(len(l.Allowed)), 0, maxAllowedPrefixes),
			l.checkProxyOptions(),
			l.UnusedTLS.check(),
			checkAmount("timeout_tcp_inspect", int64(l.InspectTimeoutMillis), 0, maxTimeoutMillis),
		); err != nil {
			return err
		}
		for _, text := range l.Allowed {
			if p, err := netip.ParsePrefix(text); err != nil || p != p.Masked() || p.Addr().Is4In6() || p.Addr().Is4() != ipv4 {
				return InvalidBalancer("%.64q in allowed_cidrs is not a prefix of the virtual IP's version.", text).
					Plainly("%.64q is not of the load balancer's IP version.", text)
			}
		}
		if slices.ContainsFunc(b.Listeners[:i], func(o BalancerListener) bool { return o.Transport() == l.Transport() && o.Port == l.Port }) {
			return Errorf(Conflict, "Another Listener on this Load Balancer is already using protocol %s and protocol_port %d",
				l.Transport(), l.Port)
		}
		if err := checkPoolFits(b, l, l.Pool); err != nil && l.Pool != "" {
			return err
		}
	}
	return nil
}

// checkBalancerMembers checks all members. With mixed, those of pools that do not use UDP may be of
// either IP version.
func checkBalancerMembers(b *LoadBalancer, ipv4, mixed bool) *Error {
	type endpoint struct {
		pool, address string
		port          int
	}
	seen, count := map[endpoint]bool{}, map[string]int64{}
	anyVersion := map[string]bool{} // by pool
	for _, p := range b.Pools {
		anyVersion[p.ID] = mixed && p.Protocol != BalanceUDP
	}
	for _, m := range b.Members {
		either, ok := anyVersion[m.Pool]
		if !ok {
			return missingPool(m.Pool)
		}
		count[m.Pool]++
		err := firstOf(
			checkAmount("The number of members of a pool", count[m.Pool], 0, MaxPoolMembers),
			checkMemberAddress("address", m.Address, ipv4, either),
			checkAmount("protocol_port", int64(m.Port), 1, 65535),
			checkAmount("monitor_port", int64(m.MonitorPort), 0, 65535),
			checkAmount("weight", int64(m.Weight), 0, maxMemberWeight),
			checkOptionalID("Subnet", m.Subnet),
		)
		if err == nil && m.MonitorAddress != "" {
			err = checkMemberAddress("monitor_address", m.MonitorAddress, ipv4, either)
		}
		if err != nil {
			return err
		}
		e := endpoint{m.Pool, m.Address, m.Port}
		if seen[e] {
			return Errorf(Conflict, "Another member on this pool is already using ip %s on protocol_port %d", m.Address, m.Port).
				Plainly("The pool already has the member %s with the port %d.", m.Address, m.Port)
		}
		seen[e] = true
	}
	return nil
}

// checkMemberAddress refuses addresses that no server can have. Link-local addresses are among
// them, so a load balancer cannot reach the metadata service.
func checkMemberAddress(what, text string, ipv4, either bool) *Error {
	if err := checkAddress(what, text); err != nil {
		return err
	}
	a := netip.MustParseAddr(text)
	if !a.IsGlobalUnicast() {
		return InvalidBalancer("%s %s is a loopback, link-local, multicast or unspecified address.", what, text)
	}
	if a.Is4() != ipv4 && !either {
		return InvalidBalancer("%s %s is not of the virtual IP's version.", what, text)
	}
	return nil
}

func checkNoMemberLoops(b *LoadBalancer) *Error {
	for _, m := range b.Members {
		if b.Address != "" && (m.Address == b.Address || m.MonitorAddress == b.Address) {
			return InvalidBalancer("A member cannot have the load balancer's own address %s.", b.Address)
		}
	}
	return nil
}

func (t *tables) checkMonitors(b *LoadBalancer) *Error {
	for i, m := range b.Monitors {
		pool, ok := b.Pool(m.Pool)
		if !ok {
			return missingPool(m.Pool)
		}
		if slices.ContainsFunc(b.Monitors[:i], func(o BalancerMonitor) bool { return o.Pool == m.Pool }) {
			return Errorf(Conflict, "This pool already has a health monitor")
		}
		if err := firstOf(
			oneOf("type", m.Type, MonitorTCP, MonitorUDP, MonitorHTTP, MonitorHTTPS, MonitorTLS, MonitorPing),
			checkAmount("delay", int64(m.DelaySeconds), 1, maxMonitorSeconds),
			checkAmount("timeout", int64(m.TimeoutSeconds), 1, maxMonitorSeconds),
			checkAmount("max_retries", int64(m.Rise), 1, maxMonitorRetries),
			checkAmount("max_retries_down", int64(m.Fall), 1, maxMonitorRetries),
			m.checkHTTP(t.allKnow(commandSet16)),
		); err != nil {
			return err
		}
		if m.Type == MonitorUDP && pool.Protocol != BalanceUDP {
			return InvalidBalancer("The %s type is only supported for pools of type UDP.", m.Type)
		}
	}
	return nil
}

// These texts reach a request line and a header, so they have no spaces or control characters.
var (
	monitorPath   = lazyregexp.New(`^/[!-~]*$`)
	monitorDomain = lazyregexp.New(`^[A-Za-z0-9_.-]{0,255}$`)
	monitorCodes  = lazyregexp.New(`^(\d{3}( *, *\d{3})*|\d{3}-\d{3})$`)
)

// IsHTTP reports whether the monitor sends HTTP requests.
func (m *BalancerMonitor) IsHTTP() bool { return m.Type == MonitorHTTP || m.Type == MonitorHTTPS }

// checkHTTP checks the options of HTTP. With lenient, every type may have a version and a domain.
func (m *BalancerMonitor) checkHTTP(lenient bool) *Error {
	switch {
	case !m.IsHTTP() && lenient && m.Method+m.Path+m.Codes != "":
		return InvalidBalancer("http_method, url_path and expected_codes are not valid for health monitors of type %.20s.", m.Type)
	case !m.IsHTTP() && lenient:
		return firstOf(checkText("domain_name", m.Domain), oneOf("http_version", m.HTTPVersion, "", "1.0", "1.1"))
	case !m.IsHTTP() && m.Method+m.Path+m.Codes+m.HTTPVersion+m.Domain != "":
		return InvalidBalancer("http_method, url_path, expected_codes, http_version and domain_name are not valid "+
			"for health monitors of type %.20s.", m.Type)
	case !m.IsHTTP():
		return nil
	case len(m.Path) > maxMonitorPath || !monitorPath.MatchString(m.Path):
		return InvalidBalancer("url_path must begin with a slash and have at most %d ASCII characters, without spaces.", maxMonitorPath)
	case !monitorDomain.MatchString(m.Domain):
		return InvalidBalancer("domain_name %.80q is not a domain name.", m.Domain)
	case len(m.Codes) > maxText || !monitorCodes.MatchString(m.Codes) || len(m.ExpectedCodes()) == 0:
		return InvalidBalancer("expected_codes %.80q is not like 200, 200,202 or 200-204.", m.Codes)
	}
	return firstOf(
		oneOf("http_method", m.Method, "GET", "HEAD", "POST", "PUT", "DELETE", "TRACE", "OPTIONS", "CONNECT", "PATCH"),
		oneOf("http_version", m.HTTPVersion, "", "1.0", "1.1"),
	)
}

// ExpectedCodes returns the HTTP status codes of a healthy member.
func (m *BalancerMonitor) ExpectedCodes() []int {
	var codes []int
	if from, to, isRange := strings.Cut(m.Codes, "-"); isRange {
		first, _ := strconv.Atoi(from)
		last, _ := strconv.Atoi(to)
		for code := first; code <= last; code++ {
			codes = append(codes, code)
		}
		return codes
	}
	for text := range strings.SplitSeq(m.Codes, ",") {
		if code, err := strconv.Atoi(strings.TrimSpace(text)); err == nil {
			codes = append(codes, code)
		}
	}
	return codes
}
