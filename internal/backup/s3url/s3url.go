// Package s3url turns the spellings of an S3 location that people type into the two forms that a
// backup store takes. It is for new input only: a stored URL must keep its exact meaning.
package s3url

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Location is a URL of the form https://HOST/BUCKET/PREFIX or, if VirtualHosted is set,
// https://BUCKET.HOST/PREFIX.
type Location struct {
	URL           string
	VirtualHosted bool
}

// The endpoints of providers whose consoles show the bucket in the host name.
const (
	pathStyleEndpoints = `s3(?:[.-](?:dualstack\.)?[a-z0-9-]+)?\.(?:amazonaws\.com(?:\.cn)?|backblazeb2\.com|wasabisys\.com|scw\.cloud)|` +
		`[a-z0-9-]+\.(?:digitaloceanspaces|linodeobjects|your-objectstorage)\.com|storage\.googleapis\.com|` +
		`[0-9a-f]{32}(?:\.[a-z]+)?\.r2\.cloudflarestorage\.com`
	virtualOnlyEndpoints = `(?:s3\.)?oss-[a-z0-9-]+\.aliyuncs\.com|cos\.[a-z0-9-]+\.myqcloud\.com`
)

// providerHost captures the bucket, if there is one, and then an endpoint of either kind.
var providerHost = lazyregexp.New(`^(?:(.+?)\.)??(?:(` + pathStyleEndpoints + `)|(` + virtualOnlyEndpoints + `))$`)

// Normalize reads a location. Besides the two forms it takes restic's s3:https://HOST/BUCKET,
// s3://HOST/BUCKET, HOST/BUCKET, and the addresses that well-known providers show for a bucket.
// virtualHosted says that requests must have the bucket in the host name. Errors do not repeat the
// text, which may hold a secret.
func Normalize(text string, virtualHosted bool) (Location, error) {
	u, err := withScheme(usertext.Trim(text))
	if err != nil {
		return Location{}, fmt.Errorf("%w; the usual form is https://HOST[:PORT]/BUCKET[/PREFIX]", err)
	}
	// For an unknown host, only the caller can tell. No bucket is called "s3" or is a whole host name.
	label, _, dotted := strings.Cut(u.Hostname(), ".")
	inHost := virtualHosted && dotted && label != "s3"
	if m := providerHost.FindStringSubmatch(u.Hostname()); m != nil {
		if inHost = false; m[1] != "" {
			u.Host, u.Path, u.RawPath = strings.TrimPrefix(u.Host, m[1]+"."), "/"+m[1]+u.Path, ""
			virtualHosted = virtualHosted || m[3] != ""
		}
	}
	if virtualHosted && !inHost {
		return moveBucketToHost(u)
	}
	return Location{u.String(), virtualHosted}, nil
}

// VirtualHosted returns the virtual-hosted form of a stored URL that has the bucket in its path.
func VirtualHosted(stored string) (Location, error) {
	u, err := usertext.URL(Escape(stored))
	if err != nil {
		return Location{}, err
	}
	return moveBucketToHost(u)
}

func moveBucketToHost(u *url.URL) (Location, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimLeft(u.Path, "/"), "/")
	if bucket == "" || strings.Contains(bucket, ".") {
		return Location{}, errors.New("a virtual-hosted address needs a bucket whose name has no dot")
	}
	u.Host, u.Path, u.RawPath = bucket+"."+u.Host, strings.TrimSuffix("/"+prefix, "/"), ""
	return Location{u.String(), true}, nil
}

func withScheme(text string) (*url.URL, error) {
	if rest, ok := strings.CutPrefix(text, "s3:"); ok && !port.MatchString(rest) {
		text = strings.TrimPrefix(rest, "//")
	}
	if !strings.Contains(text, "://") {
		// In s3://BUCKET/PREFIX, as AWS writes it, a host would have to be guessed.
		if host, _, _ := strings.Cut(text, "/"); !strings.ContainsAny(host, ".:") {
			return nil, errors.New("it names no host")
		}
		text = "https://" + text
	}
	return usertext.URL(text)
}

// port matches what follows a host that is called s3.
var port = lazyregexp.New(`^[0-9]+/`)

// Escape returns a stored URL in a form that Normalize leaves at the same location. A URL from
// version 0.2.0 may end with a space, which is then part of its prefix.
func Escape(stored string) string {
	if u, err := url.Parse(stored); err == nil && usertext.Trim(stored) != stored {
		return u.String()
	}
	return stored
}

// Proxy reads the URL of an HTTP proxy, whose scheme may be left out. It returns the empty string for
// blank text.
func Proxy(text string) (string, error) {
	if text = usertext.Trim(text); text == "" {
		return "", nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := usertext.URL(text)
	if err != nil {
		return "", err
	}
	return u.String(), nil
}
