package directory

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The values of Settings.Schema.
const (
	activeDirectory = "ad"
	LDAP            = "ldap"
)

// Settings describe a directory. They have the fields of cluster.Directory, which explains them.
type Settings struct {
	Schema        string
	URLs          []string
	BindDN        string
	BindPassword  string
	BaseDN        string
	GroupBaseDN   string
	UserAttribute string
	UserFilter    string
	Recheck       time.Duration
}

const (
	connectTimeout = 3 * time.Second
	requestTimeout = 10 * time.Second
	// avoidFor is how long a server that has failed is tried after the others.
	avoidFor = time.Minute
)

// The answers of a directory that refuse a login.
var (
	ErrNoUser   = errors.New("the directory has no such user")
	ErrPassword = errors.New("the directory refused the password")
)

var attributeName = lazyregexp.New(`^[A-Za-z][A-Za-z0-9-]*$`)

// loginPlaceholder matches what other products replace with the login name in a filter.
var loginPlaceholder = lazyregexp.New(`%(s|u|uid)\b|%\(\w+\)s|[%$]?\{+ ?\.?(\d|\w*(?i:user|login|name|uid|input|mail|account)\w*) ?\}+`)

// CheckSyntax returns an error if a DN, the attribute or the filter is malformed. They may be empty.
func (s *Settings) CheckSyntax() error {
	for _, dn := range []string{s.BaseDN, s.GroupBaseDN} {
		if _, err := ldap.ParseDN(dn); err != nil {
			return fmt.Errorf("%.80q is not a DN such as dc=example,dc=org", dn)
		}
	}
	if s.UserAttribute != "" && !attributeName.MatchString(s.UserAttribute) {
		return fmt.Errorf("%.80q is not the name of an attribute", s.UserAttribute)
	}
	if found := loginPlaceholder.FindString(s.UserFilter); found != "" {
		return fmt.Errorf("the user filter cannot have the placeholder %.40s: the login name is compared with the user attribute "+
			"(--user-attribute uid), and the filter only adds a condition, such as (objectClass=person)", found)
	}
	if _, err := ldap.CompileFilter(s.UserFilter); s.UserFilter != "" && err != nil {
		return fmt.Errorf("%.80q is not a filter such as (objectClass=person)", s.UserFilter)
	}
	return nil
}

// Client connects to directories, and remembers which servers have failed. The zero value is ready.
type Client struct {
	failed sync.Map // URL -> time.Time
}

// Conn is a connection to one server, as the service account.
type Conn struct {
	URL string

	settings Settings
	ldap     *ldap.Conn
	openLDAP *bool              // nil until it is needed
	resolved map[string][]Group // by the name or DN of a mapping
}

// Do calls ask with one server after another, until it returns nil, ErrNoUser or ErrPassword. If all
// fail, the error says why each one did. ca is in PEM; if it is empty, the host's CAs are trusted.
func (c *Client) Do(ctx context.Context, s Settings, ca string, ask func(*Conn) error) error {
	var healthy, avoided, failures []string
	for _, server := range s.URLs {
		if at, ok := c.failed.Load(server); ok && time.Since(at.(time.Time)) < avoidFor {
			avoided = append(avoided, server)
		} else {
			healthy = append(healthy, server)
		}
	}
	for _, server := range slices.Concat(healthy, avoided) {
		err := with(ctx, server, s, ca, ask)
		if err == nil || errors.Is(err, ErrNoUser) || errors.Is(err, ErrPassword) || ctx.Err() != nil {
			return err
		}
		c.failed.Store(server, time.Now())
		failures = append(failures, fmt.Sprintf("%s: %v", server, err))
	}
	slices.Sort(failures)
	return errors.New(strings.Join(failures, "; "))
}

func with(ctx context.Context, server string, s Settings, ca string, ask func(*Conn) error) error {
	conn, err := connect(ctx, server, ca)
	if err != nil {
		return explainCertificate(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	c := &Conn{URL: server, settings: s, ldap: conn, resolved: map[string][]Group{}}
	if err := c.bindServiceAccount(); err != nil {
		return err
	}
	return ask(c)
}

func (c *Conn) bindServiceAccount() error {
	if err := c.ldap.Bind(c.settings.BindDN, c.settings.BindPassword); ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials) {
		return errors.New("the service account's name or password is wrong")
	} else if err != nil {
		return fmt.Errorf("log in as the service account: %w", err)
	}
	return nil
}

// explainCertificate says what to do about the certificate that Samba generates for itself, which has
// no subject alternative name and often a negative serial number. The libraries report both only as text.
func explainCertificate(err error) error {
	if text := err.Error(); strings.Contains(text, "negative serial number") || strings.Contains(text, "legacy Common Name") ||
		strings.Contains(text, "doesn't contain any IP SANs") {
		return fmt.Errorf("%w: issue a new certificate for the server, with a positive serial number and the URL's host as a subject alternative name", err)
	}
	return err
}

// connect returns a connection that TLS protects.
func connect(ctx context.Context, server, ca string) (*ldap.Conn, error) {
	u, err := url.Parse(server)
	if err != nil {
		return nil, err
	}
	config, port := &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS12}, ldap.DefaultLdapsPort
	if ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	startTLS := u.Scheme == "ldap"
	if startTLS {
		port = ldap.DefaultLdapPort
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })() // It limits the handshake.
	transport := raw
	if !startTLS {
		secured := tls.Client(raw, config)
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = raw.Close()
			return nil, err
		}
		transport = secured
	}
	conn := ldap.NewConn(transport, !startTLS)
	conn.Start()
	conn.SetTimeout(requestTimeout)
	if startTLS {
		if err := conn.StartTLS(config); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("start TLS: %w", err)
		}
	}
	return conn, nil
}

// activeDirectoryOID is the capability by which Active Directory and Samba name themselves (MS-ADTS 3.1.1.3.4.3.1).
const activeDirectoryOID = "1.2.840.113556.1.4.800"

// Complete returns the settings with the schema, the base DN and the user attribute that they lack, as
// the server's root entry suggests, and uses them from then on. It checks that the service account can read the base DNs.
func (c *Conn) Complete() (Settings, error) {
	s := c.settings
	root, err := c.entry("", "supportedCapabilities", "defaultNamingContext", "namingContexts")
	if err != nil && (s.Schema == "" || s.BaseDN == "") {
		return s, fmt.Errorf("read the root entry for the schema and the base DN: %w", err)
	}
	if s.Schema == "" {
		if s.Schema = LDAP; slices.Contains(root.GetEqualFoldAttributeValues("supportedCapabilities"), activeDirectoryOID) {
			s.Schema = activeDirectory
		}
	}
	if s.BaseDN == "" {
		s.BaseDN = cmp.Or(root.GetEqualFoldAttributeValue("defaultNamingContext"), root.GetEqualFoldAttributeValue("namingContexts"))
	}
	s.UserAttribute = cmp.Or(s.UserAttribute, map[string]string{activeDirectory: "sAMAccountName", LDAP: "uid"}[s.Schema])
	for _, dn := range []string{s.BaseDN, cmp.Or(s.GroupBaseDN, s.BaseDN)} {
		if _, err := c.entry(dn, "objectClass"); err != nil {
			return s, fmt.Errorf("read the base DN %s: %w", dn, err)
		}
	}
	c.settings = s
	return s, nil
}

var errNoEntry = errors.New("it does not exist, or the service account cannot read it")

func (c *Conn) entry(dn string, attributes ...string) (*ldap.Entry, error) {
	found, err := c.ldap.Search(&ldap.SearchRequest{BaseDN: dn, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: attributes})
	switch {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral), err == nil && len(found.Entries) == 0:
		return nil, errNoEntry
	case err != nil:
		return nil, err
	}
	return found.Entries[0], nil
}

// search returns all entries below a DN that match a filter.
func (c *Conn) search(base, filter string, attributes ...string) ([]*ldap.Entry, error) {
	const pageSize = 500 // OpenLDAP's default size limit; Active Directory's is 1000
	found, err := c.ldap.SearchWithPaging(&ldap.SearchRequest{BaseDN: base, Scope: ldap.ScopeWholeSubtree, Filter: filter, Attributes: attributes}, pageSize)
	if err != nil {
		return nil, fmt.Errorf("search %s: %w", base, err)
	}
	return found.Entries, nil
}

// first returns up to n entries of a search. A server's own limit is an error if it cuts off the second.
func (c *Conn) first(n int, request *ldap.SearchRequest) ([]*ldap.Entry, error) {
	request.SizeLimit = n
	found, err := c.ldap.Search(request)
	if err != nil && !(ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) && found != nil && len(found.Entries) > 1) {
		return nil, fmt.Errorf("search %s: %w", request.BaseDN, err)
	}
	return found.Entries, nil
}

// equals returns the filter for an attribute with a value, which may be any bytes.
func equals(attribute, value string) string {
	return "(" + attribute + "=" + ldap.EscapeFilter(value) + ")"
}
