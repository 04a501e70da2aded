package store

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/usertext"
)

// S3Config names a bucket, which must exist, and the credentials for it. No other source of
// credentials is used, and no proxy from the environment.
type S3Config struct {
	URL       string // http[s]://host[:port]/bucket[/prefix]
	Region    string // if empty, the server is asked
	AccessKey string
	SecretKey string
	CACert    string // PEM certificates that replace the system's; optional

	VirtualHosted bool   // the URL is http[s]://bucket.host[:port][/prefix]
	Proxy         string // http[s]://[user:password@]host[:port]; optional
}

type s3Location struct {
	scheme, host, bucket string
	prefix               string // empty, or ends with a slash
	virtualHosted        bool   // requests go to bucket.host
}

// hint names the other reason why a server may not find the bucket.
func (l s3Location) hint() string {
	if l.virtualHosted {
		return ""
	}
	return "; if the bucket's name is in the host name, put it in the path instead, or use --virtual-hosted"
}

func (l s3Location) String() string {
	if l.virtualHosted {
		return strings.TrimSuffix(l.scheme+"://"+l.bucket+"."+l.host+"/"+l.prefix, "/")
	}
	return strings.TrimSuffix(l.scheme+"://"+l.host+"/"+l.bucket+"/"+l.prefix, "/")
}

// parseS3URL splits a URL exactly as it is: a stored one may end with a space, which is then part of
// its prefix. Package s3url reads what users type. The errors do not repeat the URL, which may hold a
// secret.
func parseS3URL(text string, virtualHosted bool) (s3Location, error) {
	form := "an S3 URL has the form https://HOST[:PORT]/BUCKET[/PREFIX]"
	if virtualHosted {
		form = "a virtual-hosted S3 URL has the form https://BUCKET.HOST[:PORT][/PREFIX]"
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > 800 || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return s3Location{}, errors.New(form)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return s3Location{}, errors.New(form + ", without credentials, query or fragment")
	}
	host, path := u.Host, strings.Trim(u.Path, "/")
	bucket, prefix, _ := strings.Cut(path, "/")
	if virtualHosted {
		prefix = path
		if bucket, host, _ = strings.Cut(host, "."); host == "" || net.ParseIP(u.Hostname()) != nil {
			return s3Location{}, errors.New(form)
		}
	} else if bucket == "" {
		return s3Location{}, errors.New(form + s3Location{}.hint())
	}
	if s3utils.CheckValidBucketName(bucket) != nil || strings.ContainsFunc(bucket, unicode.IsSpace) {
		return s3Location{}, errors.New(form + ", with a valid bucket name")
	}
	if prefix != "" {
		if !fs.ValidPath(prefix) || prefix == "." || strings.ContainsFunc(prefix, unicode.IsControl) {
			return s3Location{}, errors.New(form + ", with a prefix that is a plain path")
		}
		prefix += "/"
	}
	return s3Location{u.Scheme, host, bucket, prefix, virtualHosted}, nil
}

func openS3(c S3Config) (Store, error) {
	location, err := parseS3URL(c.URL, c.VirtualHosted)
	if err != nil {
		return nil, err
	}
	if c.AccessKey == "" || c.SecretKey == "" {
		return nil, errors.New("an S3 target needs an access key and a secret key")
	}
	if strings.ContainsFunc(c.AccessKey+c.Region, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, errors.New("the S3 access key and region must be ASCII text without spaces")
	}
	transport, err := newTransport(c.CACert)
	if err != nil {
		return nil, err
	}
	if transport.Proxy, err = proxyTo(c.Proxy); err != nil {
		return nil, err
	}
	lookup := minio.BucketLookupPath
	if c.VirtualHosted {
		lookup = minio.BucketLookupDNS
	}
	pages := &pageWatch{RoundTripper: transport}
	client, err := minio.NewCore(location.host, &minio.Options{
		Creds:        credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""),
		Secure:       location.scheme == "https",
		Region:       c.Region,
		BucketLookup: lookup,
		Transport:    pages,
		MaxRetries:   1, // s3Store.run retries.
	})
	if err != nil {
		return nil, fmt.Errorf("use S3 at %s: %w", location, err)
	}
	retry := backoff.Policy{Min: 500 * time.Millisecond, Max: 10 * time.Second}
	return &s3Store{*client, transport, location, c.SecretKey, retry, pages}, nil
}

func newTransport(caCert string) (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caCert != "" {
		var err error
		if config.RootCAs, err = usertext.CertPool([]byte(caCert)); config.RootCAs == nil {
			return nil, fmt.Errorf("read the CA certificate of the S3 target: %w", err)
		}
	}
	dialer := &net.Dialer{
		Timeout: 10 * time.Second,
		Control: func(_, address string, _ syscall.RawConn) error { return checkAddress(address) },
	}
	return &http.Transport{
		DialContext:           dialer.DialContext,
		TLSClientConfig:       config,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: time.Minute,
		MaxIdleConnsPerHost:   32,
		IdleConnTimeout:       30 * time.Second,
		DisableCompression:    true,
		WriteBufferSize:       64 << 10,
	}, nil
}

// proxyTo returns the Proxy function of a transport, which is nil for the empty URL.
func proxyTo(text string) (func(*http.Request) (*url.URL, error), error) {
	if text == "" {
		return nil, nil
	}
	proxy, err := url.Parse(text)
	if err != nil || proxy.Scheme != "http" && proxy.Scheme != "https" || proxy.Hostname() == "" {
		return nil, errors.New("a proxy's URL has the form http://[USER:PASSWORD@]HOST[:PORT]")
	}
	return func(r *http.Request) (*url.URL, error) {
		// The dialer sees only the proxy's address. Host names are resolved by the proxy.
		if err := checkAddress(net.JoinHostPort(r.URL.Hostname(), "0")); errors.Is(err, errLinkLocal) {
			return nil, err
		}
		return proxy, nil
	}, nil
}

var errLinkLocal = errors.New("link-local and metadata addresses are not allowed for S3")

// checkAddress refuses the addresses at which clouds offer their metadata services.
func checkAddress(address string) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if ip := to.Addr().Unmap(); ip.IsLinkLocalUnicast() || ip == netip.MustParseAddr("fd00:ec2::254") {
		return errLinkLocal
	}
	return nil
}

// permanent reports whether a failure to connect comes from the configuration.
func permanent(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate) || errors.Is(err, errLinkLocal)
}
