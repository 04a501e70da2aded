package store

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/cephtest"
)

const testSecret = "the-secret-key"

func s3At(t *testing.T, url, ca string) Store {
	s := open(t, Config{S3: &S3Config{URL: url + "/bucket/p", Region: "r", AccessKey: "a", SecretKey: testSecret, CACert: ca}})
	s.(*s3Store).retry = backoff.Policy{Min: time.Microsecond, Max: time.Microsecond}
	return s
}

func TestS3_ConformsOnRadosgw(t *testing.T) {
	c, ctx := cephtest.Local(t, 1), t.Context()
	g, err := c.StartGateway(ctx)
	check(t, err)
	user, err := g.AddUser(ctx, "backups")
	check(t, err)
	check(t, g.CreateBucket(ctx, user, "bucket"))
	at := func(path, secret string) Store {
		return open(t, Config{S3: &S3Config{URL: g.URL + path, AccessKey: user.AccessKey, SecretKey: secret}})
	}
	// The prefix of one repository begins like that of another, and needs escaping.
	check(t, at("/bucket/site%20a+b2", user.SecretKey).Put(ctx, Marker, nil))
	conform(t, at("/bucket/site%20a+b/", user.SecretKey), listPage+1)

	_, err = at("/bucket", "wrong").Get(ctx, Marker, nil, 1)
	wantError(t, err, ErrDenied)
	_, err = at("/missing", user.SecretKey).Get(ctx, Marker, nil, 1)
	wantError(t, err, ErrUnavailable)

	for _, args := range [][]string{{"set", "--max-size", "1024"}, {"enable"}} {
		_, err = c.Run(ctx, append([]string{"radosgw-admin", "quota", "--quota-scope", "bucket", "--bucket", "bucket"}, args...)...)
		check(t, err)
	}
	wantError(t, at("/bucket", user.SecretKey).Put(ctx, "a/large", make([]byte, 1<<20)), ErrFull)
}

// The server refuses in several ways. Only faults that may pass are retried, and not for ever.
func TestS3_RefusalsAreClassifiedAndRetriedAFewTimes(t *testing.T) {
	for _, c := range []struct {
		status   int
		code     string
		ctx      context.Context
		want     error
		requests int64
	}{
		{503, "SlowDown", t.Context(), ErrUnavailable, s3Attempts},
		{503, "SlowDown", WithoutRetry(t.Context()), ErrUnavailable, 1},
		{403, "SignatureDoesNotMatch", t.Context(), ErrDenied, 1},
		{403, "QuotaExceeded", t.Context(), ErrFull, 1},
		{507, "XMinioStorageFull", t.Context(), ErrFull, 1},
		{404, "NoSuchBucket", t.Context(), ErrUnavailable, 1},
		{307, "TemporaryRedirect", t.Context(), ErrUnavailable, 1},
	} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) != "data" {
				t.Errorf("the body of a request is %q", body)
			}
			requests.Add(1)
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>two\nlines %s</Message></Error>", c.code, testSecret)
		}))
		err := s3At(t, server.URL, "").Put(c.ctx, "a/b", []byte("data"))
		server.Close()
		wantError(t, err, c.want)
		if text := err.Error(); requests.Load() != c.requests || strings.Contains(text, testSecret) || strings.Contains(text, "\n") {
			t.Errorf("%s: %d requests, want %d; the error is %q", c.code, requests.Load(), c.requests, text)
		}
	}
}

func TestS3_CancelledCallerDoesNotWaitForTheServer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer server.Close()
	wantError(t, s3At(t, server.URL, "").List(ctx, "", func(Object) error { return nil }), context.Canceled)
}

func TestS3_TrustsOnlyTheGivenCA(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	err := s3At(t, server.URL, "").Put(t.Context(), "a/b", nil)
	if err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("an unknown certificate gives %v", err)
	}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	check(t, s3At(t, server.URL, "\ufeff"+strings.ReplaceAll(ca, "\n", "\r\n")).Put(t.Context(), "a/b", nil))
}

func TestOpen_RefusesBadConfigurationsWithoutRepeatingSecrets(t *testing.T) {
	s3 := func(url string) Config { return Config{S3: &S3Config{URL: url, AccessKey: "a", SecretKey: testSecret}} }
	for i, c := range []Config{
		{}, {Dir: "relative"}, {Dir: "/a", S3: s3("https://s3.example/bucket").S3},
		s3("s3://bucket/prefix"), s3("https://s3.example"), s3("https://s3.example/bucket/../x"),
		s3("https://a:" + testSecret + "@s3.example/bucket"), s3("https://s3.example/bucket?k=" + testSecret),
		s3("https://a:" + testSecret + "/x@s3.example/bucket"),
		{S3: &S3Config{URL: "https://s3.example/bucket"}},
		{S3: &S3Config{URL: "https://s3.example/bucket", AccessKey: "a", SecretKey: "b", CACert: "text"}},
	} {
		if _, err := Open(c); err == nil || strings.Contains(err.Error(), testSecret) {
			t.Errorf("configuration %d gives %v", i, err)
		}
	}
}

// checkAddress only looks at the text, so this test connects to nothing.
func TestCheckAddress_RefusesLinkLocalAddresses(t *testing.T) {
	for address, allowed := range map[string]bool{
		"192.0.2.1:443": true, "[2001:db8::1]:443": true,
		"169.254.1.1:80": false, "[::ffff:169.254.1.1]:80": false, "[fe80::1%eth0]:80": false,
	} {
		if err := checkAddress(address); (err == nil) != allowed {
			t.Errorf("%s gives %v", address, err)
		}
	}
}

func FuzzParseS3URL(f *testing.F) {
	f.Add("https://s3.example:9000/bucket/a/b/")
	f.Add("http://[::1]/bucket")
	f.Fuzz(func(t *testing.T, text string) {
		for _, virtualHosted := range []bool{false, true} {
			l, err := parseS3URL(text, virtualHosted)
			if err == nil && (l.bucket == "" || l.prefix != "" && checkName(l.prefix+"x") != nil) {
				t.Errorf("%q gives %+v", text, l)
			}
		}
	})
}
