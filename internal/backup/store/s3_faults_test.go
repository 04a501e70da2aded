package store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/s3test"
)

// The server demands Content-MD5, and is reached through a proxy with a password by a name that only
// the proxy knows.
func TestS3_ConformsWithObjectLockThroughAProxyAndAVirtualHost(t *testing.T) {
	server := s3test.New(t)
	server.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Host != "bucket.s3.invalid" || strings.Contains(r.URL.Path, "bucket") || r.Header.Get("Proxy-Authorization") != "Basic bWU6cHc=" {
			t.Errorf("the request is for %s with %v", r.URL, r.Header)
		}
		return false
	})
	conform(t, open(t, Config{S3: &S3Config{
		URL: "http://bucket.s3.invalid/p", VirtualHosted: true, Proxy: strings.Replace(server.URL, "//", "//me:pw@", 1),
		Region: "r", AccessKey: "a", SecretKey: testSecret,
	}}), 3)
}

// For some requests a reverse proxy answers 404 in place of S3. That is an outage, and never says that
// an object is missing or was deleted.
func TestS3_OutlastsAnOutageAndTakesNo404ForAnAnswer(t *testing.T) {
	for name, refuses := range map[string]func(http.ResponseWriter, *http.Request) bool{
		"404":          func(w http.ResponseWriter, r *http.Request) bool { http.NotFound(w, r); return true },
		"503 SlowDown": func(w http.ResponseWriter, _ *http.Request) bool { s3test.Refuse(w, 503, "SlowDown"); return true },
		"404 except for lists": func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.RawQuery == "" {
				http.NotFound(w, r)
			}
			return r.URL.RawQuery == ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := s3test.New(t)
			s, ctx := s3At(t, server.URL, ""), WithRetryFor(t.Context(), time.Minute)
			check(t, s.Put(ctx, "a/b", []byte("data")))
			server.Intercept(refuses)
			_, err := s.Get(t.Context(), "a/b", nil, 4)
			wantError(t, err, ErrOutage)
			wantError(t, s.Delete(t.Context(), "a/b"), ErrOutage)
			wantError(t, s.Put(t.Context(), "a/c", nil), ErrOutage)

			left := 4 * s3Attempts
			server.Intercept(func(w http.ResponseWriter, r *http.Request) bool { left--; return left > 0 && refuses(w, r) })
			if data, err := s.Get(ctx, "a/b", nil, 4); string(data) != "data" {
				t.Errorf("after the outage the read gives %q, %v", data, err)
			}
		})
	}
}

// Version 0.2.0 kept a space at the end of a URL, and wrote below a prefix that ends with it.
func TestS3_StoredURLWithATrailingSpaceKeepsItsPrefix(t *testing.T) {
	server := s3test.New(t)
	at := func(path string) Store {
		return open(t, Config{S3: &S3Config{URL: server.URL + path, Region: "r", AccessKey: "a", SecretKey: testSecret}})
	}
	check(t, at("/bucket").Put(t.Context(), "site /a/b", nil))
	for _, path := range []string{"/bucket/site ", "/bucket/site%20"} {
		if got := names(t, at(path), ""); len(got) != 1 || got[0] != "a/b" {
			t.Errorf("%q lists %q", path, got)
		}
	}
	_, err := at("/prefix").Get(t.Context(), Marker, nil, 1)
	if !strings.Contains(fmt.Sprint(err), "put it in the path") {
		t.Errorf("a prefix in place of the bucket gives %v", err)
	}
}

func TestVersioned_ReadsTheSettingOfTheBucket(t *testing.T) {
	server := s3test.New(t)
	for status, want := range map[string]bool{"": false, "<Status>Enabled</Status>": true} {
		server.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			fmt.Fprintf(w, "<VersioningConfiguration>%s</VersioningConfiguration>", status)
			return true
		})
		if got := Versioned(t.Context(), s3At(t, server.URL, "")); got != want {
			t.Errorf("%q gives %v", status, got)
		}
	}
}

func TestS3_SaysThatAWebPageIsNoS3Server(t *testing.T) {
	console := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html><html><body>Log in</body></html>")
	}))
	defer console.Close()
	for _, region := range []string{"", "us-east-1"} {
		st, err := Open(Config{S3: &S3Config{URL: console.URL + "/bucket", Region: region, AccessKey: "a", SecretKey: "s"}})
		if err != nil {
			t.Fatal(err)
		}
		ctx := context.WithValue(t.Context(), noRetryKey{}, true)
		_, read := st.Get(ctx, Marker, nil, 1<<20)
		for _, err := range []error{read, st.List(ctx, "", func(Object) error { return nil })} {
			if err == nil || !strings.Contains(err.Error(), "not an S3 server") {
				t.Errorf("in region %q, the error is %v", region, err)
			}
		}
		st.Close()
	}
}

func TestS3_SaysThatAServerUsesPlainHTTP(t *testing.T) {
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	st, err := Open(Config{S3: &S3Config{URL: "https://" + plain.Listener.Addr().String() + "/bucket", AccessKey: "a", SecretKey: "s"}})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if _, err := st.Get(t.Context(), Marker, nil, 1<<20); err == nil || !strings.Contains(err.Error(), "must begin with http://") {
		t.Errorf("the error is %v", err)
	}
}

// Some servers answer a TLS handshake with an error page that has no status line.
func TestS3_SaysThatAServerWithoutAStatusLineUsesNoTLS(t *testing.T) {
	err := (&s3Store{}).classify(fmt.Errorf("get: %w", tls.RecordHeaderError{Msg: "first record does not look like a TLS handshake"}))
	if errors.Is(err, ErrOutage) || !strings.Contains(err.Error(), "must begin with http://") {
		t.Errorf("the error is %v", err)
	}
}
