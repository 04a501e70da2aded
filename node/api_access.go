package node

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/node/apicert"
)

// APIAccess says how clients reach a node's API. An entry of a list may hold several values,
// separated by commas.
type APIAccess struct {
	// CertFile and KeyFile hold the operator's certificate chain and its key, in PEM. Without
	// KeyFile, the key is in CertFile. Without either, only the cluster's certificate is served.
	CertFile, KeyFile string

	// Names are DNS names and IP addresses to add to the certificate that the cluster issues.
	Names []string

	// TrustedProxies are the addresses or CIDR ranges whose X-Forwarded headers are believed.
	TrustedProxies []string

	// Address is the first value of cluster.Settings.APIAddress. Only Init reads it.
	Address netip.Addr
}

const maxAPINames = 100

// dnsNames matches a DNS name in lower case, whose first label may be a wildcard.
var dnsNames = lazyregexp.New(`^(\*\.)?([a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?\.)*[a-z_]([a-z0-9_-]{0,61}[a-z0-9_])?$`)

// listItems returns the values of a list whose entries may hold several.
func listItems(entries []string) []string {
	return strings.FieldsFunc(strings.Join(entries, ","), func(r rune) bool { return r == ',' || r <= ' ' })
}

func (a *APIAccess) files() apicert.Files { return apicert.Files{Cert: a.CertFile, Key: a.KeyFile} }

// names returns Names in canonical form.
func (a *APIAccess) names() ([]string, error) {
	var all []string
	for _, text := range listItems(a.Names) {
		name := strings.TrimSuffix(strings.ToLower(text), ".")
		if ip, err := usertext.Addr(name); err == nil {
			name = ip.Unmap().String()
		} else if len(name) > 253 || !dnsNames.MatchString(name) {
			return nil, fmt.Errorf("--api-name %.80q is not a DNS name or an IP address, e.g. cloud.example.com", text)
		}
		all = append(all, name)
	}
	if len(all) > maxAPINames {
		return nil, fmt.Errorf("--api-name may be given at most %d times", maxAPINames)
	}
	return all, nil
}

// namesWith returns the valid Names together with a virtual API address, which may be "".
func (a *APIAccess) namesWith(address string) []string {
	names, _ := a.names() // Validate has refused bad ones
	if address != "" && !slices.Contains(names, address) {
		names = append(names, address)
	}
	return names
}

// firstAddress returns Address as the state stores it.
func (a *APIAccess) firstAddress() string {
	if !a.Address.IsValid() {
		return ""
	}
	return a.Address.Unmap().String()
}

func (a *APIAccess) proxies() (httpapi.TrustedProxies, error) {
	var all httpapi.TrustedProxies
	for _, text := range listItems(a.TrustedProxies) {
		p, err := usertext.Prefix(text)
		if ip := p.Addr().Unmap(); p.IsSingleIP() {
			p = netip.PrefixFrom(ip, ip.BitLen())
		}
		if err != nil || p.Addr().Is4In6() {
			return nil, fmt.Errorf("--trusted-proxy %.80q is not an IP address or CIDR range, e.g. 10.0.5.0/24", text)
		}
		all = append(all, p.Masked())
	}
	return all, nil
}

func (a *APIAccess) validate(useTLS bool) error {
	_, badName := a.names()
	_, badProxy := a.proxies()
	switch {
	case badName != nil || badProxy != nil:
		return errors.Join(badName, badProxy)
	case a.CertFile == "" && a.KeyFile != "":
		return errors.New("--api-key needs --api-cert")
	case a.CertFile == "":
		return nil
	case !useTLS:
		return errors.New("--api-cert cannot be used with --api-tls=off")
	}
	if _, err := a.files().Load(); err != nil {
		return fmt.Errorf("--api-cert: %w", err)
	}
	return nil
}
