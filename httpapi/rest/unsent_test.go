package rest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// stalledReader is a client that takes no successful reply until reads is closed.
type stalledReader struct {
	*httptest.ResponseRecorder
	reads chan struct{}
}

func (w stalledReader) Write(b []byte) (int, error) {
	if w.Code != http.StatusOK {
		return w.ResponseRecorder.Write(b)
	}
	<-w.reads
	return len(b), nil
}

// Clients ask for lists of 9 MiB, and do not read them. Each may leave a few unread, and all together
// some more. Further lists are refused until those have been read.
func TestAdmit_LimitsTheMemoryOfUnreadReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := strings.Repeat("x", 9<<20)
		h, _ := crowded("compute", rest.NovaErrors, 2, func(w http.ResponseWriter, _ *http.Request) { rest.Reply(w, http.StatusOK, list) })
		reads := make(chan struct{})
		var requests sync.WaitGroup
		expect := func(client, want int) {
			t.Helper()
			w, r := stalledReader{httptest.NewRecorder(), reads}, httptest.NewRequest(http.MethodGet, "/x", nil)
			r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1000", client)
			requests.Go(func() { h.ServeHTTP(w, r) })
			synctest.Wait()
			if w.Code != want || want != http.StatusOK && (w.Header().Get("Retry-After") == "" || w.Body.Len() > 1000) {
				t.Errorf("client %d gets %d with %v, want %d", client, w.Code, w.Header(), want)
			}
		}
		for client := range 5 {
			for range 3 {
				expect(client, http.StatusOK)
			}
			expect(client, http.StatusTooManyRequests)
		}
		expect(5, http.StatusServiceUnavailable)
		close(reads)
		requests.Wait()
		expect(0, http.StatusOK)
		expect(5, http.StatusOK)
	})
}

// A client leaves the large replies to its actions unread. Those cannot be refused, so its next action is.
func TestAdmit_RefusesActionsWhileTheirRepliesAreUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		output := strings.Repeat("x", 20<<20)
		h, _ := crowded("compute", rest.NovaErrors, 2, func(w http.ResponseWriter, _ *http.Request) { rest.Reply(w, http.StatusOK, output) })
		reads := make(chan struct{})
		defer close(reads)
		for i, want := range []int{http.StatusOK, http.StatusOK, http.StatusTooManyRequests} {
			w := stalledReader{httptest.NewRecorder(), reads}
			go h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/x", nil))
			if synctest.Wait(); w.Code != want {
				t.Errorf("action %d gets %d, want %d", i, w.Code, want)
			}
		}
	})
}

// A body counts against its client by its length while it is on the way, and then by its values. One
// with too many values is refused even alone.
func TestDecode_LimitsTheMemoryOfBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ends := make(chan struct{})
		h, _ := crowded("compute", rest.NovaErrors, 8, rest.WithBodyLimit(6<<20)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := rest.Decode[[]struct{}](r); err != nil {
				rest.NovaErrors.Fail(w, r, err)
				return
			}
			<-ends
		})).ServeHTTP)
		expect := func(client int, body io.Reader, want int) {
			t.Helper()
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/x", body)
			r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1000", client)
			go h.ServeHTTP(w, r)
			if synctest.Wait(); w.Code != want {
				t.Errorf("client %d gets %d, want %d", client, w.Code, want)
			}
		}
		items := func(n int) io.Reader { return strings.NewReader("[" + strings.Repeat("{},", n) + "{}]") }
		late, sender := io.Pipe()
		defer sender.Close()
		expect(1, late, http.StatusOK)
		expect(1, late, http.StatusTooManyRequests)
		expect(2, items(100_000), http.StatusRequestEntityTooLarge)
		expect(2, items(60_000), http.StatusOK)
		expect(2, items(1), http.StatusTooManyRequests)
		expect(3, items(1000), http.StatusServiceUnavailable)
		expect(3, items(1), http.StatusOK)
		close(ends)
		synctest.Wait()
		expect(2, items(60_000), http.StatusOK)
	})
}

// Long lists are built one at a time, and a page does not wait for them.
func TestAdmitList_BuildsOneLongListAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ends := make(chan struct{})
		var building atomic.Int64
		h, _ := crowded("compute", rest.NovaErrors, 8, func(_ http.ResponseWriter, r *http.Request) {
			if items, _ := strconv.Atoi(r.FormValue("limit")); rest.AdmitList(r, items) == nil {
				building.Add(int64(items))
				ends <- struct{}{}
			}
		})
		for _, limit := range []string{"5000", "5000", "1000"} {
			go h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/x?limit="+limit, nil))
			synctest.Wait()
		}
		if building.Load() != 6000 {
			t.Errorf("%d items are being built", building.Load())
		}
		for range 3 {
			<-ends
		}
	})
}
