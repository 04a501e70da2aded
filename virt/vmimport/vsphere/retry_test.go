package vsphere

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vmware/govmomi/vim25"
	"github.com/vmware/govmomi/vim25/soap"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// busyStore answers with 503 until a time. Like vCenter, it decodes a datastore's name twice.
type busyStore struct{ until time.Time }

func (s busyStore) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if name, _ := url.QueryUnescape(r.URL.Query().Get("dsName")); time.Now().Before(s.until) {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else if name == "a+b" {
		fmt.Fprint(w, `RW 1 VMFS "a-flat.vmdk"`)
	}
	return w.Result(), nil
}

func TestDatastore_WaitsForMinutesButNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for busy, want := range map[time.Duration]string{9 * time.Minute: "<nil>", time.Hour: "503"} {
			at := &url.URL{Scheme: "https", Host: "127.0.0.1"}
			client := soap.NewClient(at, false)
			client.Transport = busyStore{time.Now().Add(busy)}
			d := describer{Source: &Source{&vim25.Client{Client: client}, Login{URL: at, Wait: 10 * time.Minute}}}
			if _, err := d.open(t.Context(), "[a+b] a.vmdk", 512); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("a source that is busy for %v gives %v", busy, err)
			}
		}
	})
}

// Only the right thumbprint, here without colons, reaches the server. Only its 503 is worth a wait.
func TestConnect_ChecksTheThumbprint(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer s.Close()
	right := fmt.Sprintf("%x", sha256.Sum256(s.Certificate().Raw))
	for thumbprint, want := range map[string]string{"": "is not trusted", "00:11": "does not match", right: "503"} {
		_, err := Connect(t.Context(), Login{URL: &url.URL{Host: s.Listener.Addr().String()}, Thumbprint: thumbprint})
		if !strings.Contains(fmt.Sprint(err), want) || isTransient(err) != (thumbprint == right) {
			t.Errorf("%q gives %v", thumbprint, err)
		}
	}
}

// busyAPI answers with 503 until a time, and then with err.
type busyAPI struct {
	until    time.Time
	err      error
	accepted *int
}

func (a busyAPI) RoundTrip(context.Context, soap.HasFault, soap.HasFault) error {
	if time.Now().Before(a.until) {
		return &url.Error{Op: "POST", URL: "/sdk", Err: errors.New("503 Service Unavailable")}
	}
	*a.accepted++
	return a.err
}

// A snapshot is asked for again while the source is busy, but not after an answer was lost.
func TestLive_RepeatsAChangeOnlyWhileTheSourceIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := busyAPI{time.Now().Add(5 * time.Minute), io.ErrUnexpectedEOF, new(0)}
		l := live{describer: &describer{Source: &Source{&vim25.Client{RoundTripper: api}, Login{Wait: 10 * time.Minute}}}}
		if _, err := l.Begin(t.Context()); !errors.Is(err, io.ErrUnexpectedEOF) || *api.accepted != 1 {
			t.Errorf("%d requests were accepted, and the error is %v", *api.accepted, err)
		}
	})
}

// lockedStore gives out descriptors, and answers for a disk's data with a status until a time.
type lockedStore struct {
	status int
	until  time.Time
}

func (s lockedStore) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case !strings.HasSuffix(r.URL.Path, "-flat.vmdk"):
		fmt.Fprint(w, `RW 1 VMFS "a-flat.vmdk"`)
	case time.Now().Before(s.until):
		w.WriteHeader(s.status)
	default:
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(strings.Repeat("a", 512)))
	}
	return w.Result(), nil
}

// A lock is named within seconds. A busy server and a single server error are waited for.
func TestProbe_TellsALockFromABusyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			status int
			lasts  time.Duration
			want   error
		}{{500, time.Hour, vmimport.ErrLocked}, {500, time.Millisecond, nil}, {503, 5 * time.Minute, nil}} {
			at, began := &url.URL{Scheme: "https", Host: "127.0.0.1"}, time.Now()
			client := soap.NewClient(at, false)
			client.Transport = lockedStore{tc.status, began.Add(tc.lasts)}
			d := describer{Source: &Source{&vim25.Client{Client: client}, Login{URL: at, Wait: 10 * time.Minute}}}
			if err := d.probe(t.Context(), "[store] a.vmdk", 512); !errors.Is(err, tc.want) || err != nil && time.Since(began) > 10*time.Second {
				t.Errorf("status %d for %v gives %v after %v", tc.status, tc.lasts, err, time.Since(began))
			}
		}
	})
}
