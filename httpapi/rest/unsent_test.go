package rest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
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
