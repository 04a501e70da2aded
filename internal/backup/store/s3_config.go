package store

import (
	"crypto/tls"
	"crypto/x509"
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
)

// S3Config names a bucket, which must exist, and the credentials for it. No other source of
// credentials and no proxy is used.
type S3Config struct {
	URL       string // http[s]://host[:port]/bucket[/prefix]
	Region    string // if empty, the server is asked
	AccessKey string
	SecretKey string
	CACert    string // PEM certificates that replace the system's; optional
}

type s3Location struct {
	scheme, host, bucket string
	prefix               string // empty, or ends with a slash
}

func (l s3Location) String() string {
	return strings.TrimSuffix(l.scheme+"://"+l.host+"/"+l.bucket+"/"+l.prefix, "/")
}

// parseS3URL splits a path-style URL. Its errors do not repeat the URL, which may hold a secret.
func parseS3URL(text string) (s3Location, error) {
	const form = "an S3 URL has the form https://HOST[:PORT]/BUCKET[/PREFIX]"
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > 800 || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return s3Location{}, errors.New(form)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return s3Location{}, errors.New(form + ", without credentials, query or fragment")
	}
	bucket, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	if s3utils.CheckValidBucketName(bucket) != nil || strings.ContainsFunc(bucket, unicode.IsSpace) {
		return s3Location{}, errors.New(form + ", with a valid bucket name")
	}
	if prefix != "" {
		if !fs.ValidPath(prefix) || prefix == "." || strings.ContainsFunc(prefix, unicode.IsControl) {
			return s3Location{}, errors.New(form + ", with a prefix that is a plain path")
		}
		prefix += "/"
	}
	return s3Location{u.Scheme, u.Host, bucket, prefix}, nil
}

func openS3(c S3Config) (Store, error) {
	location, err := parseS3URL(c.URL)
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
	client, err := minio.NewCore(location.host, &minio.Options{
		Creds:        credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""),
		Secure:       location.scheme == "https",
		Region:       c.Region,
		BucketLookup: minio.BucketLookupPath,
		Transport:    transport,
		MaxRetries:   1, // s3Store.run retries.
	})
	if err != nil {
		return nil, fmt.Errorf("use S3 at %s: %w", location, err)
	}
	retry := backoff.Policy{Min: 500 * time.Millisecond, Max: 4 * time.Second}
	return &s3Store{*client, transport, location, c.SecretKey, retry}, nil
}

func newTransport(caCert string) (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caCert != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(strings.TrimPrefix(caCert, "\ufeff"))) {
			return nil, errors.New("the CA certificate of the S3 target is not in PEM format")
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
	return errors.As(err, &certificate) || errors.Is(err, errLinkLocal) || errors.Is(err, http.ErrSchemeMismatch)
}
