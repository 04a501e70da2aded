package clusterapi_test

import (
	"context"
	"io"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

type fakeSystems struct{}

func (fakeSystems) DescribeSystem(context.Context, cluster.NodeID) (hostsystem.System, error) {
	return hostsystem.System{RebootReasons: []string{}, Updates: []hostsystem.Update{{Package: "libc6"}}, Links: []hostsystem.Link{{Addresses: []string{}}}}, nil
}

func (fakeSystems) RefreshUpdates(context.Context, cluster.NodeID) error { return nil }

func (fakeSystems) ReadLog(context.Context, cluster.NodeID, int, bool) ([]string, error) {
	return []string{"started"}, nil
}

func (fakeSystems) StagePackage(context.Context, cluster.NodeID, string, []byte, bool) (string, error) {
	return "1.1", nil
}

func (e *exchanges) exchangeHostSystem() {
	e.do("GET /nodes/node-1/system", "")
	e.do("POST /nodes/node-1/check-updates", "")
	e.do("GET /nodes/node-1/log?lines=5&kernel=true", "")
	e.do("POST /roll/package", "!<arch>")
	e.do("POST /roll/cancel", "")
}

type refusingSystems struct{ fakeSystems }

func (refusingSystems) StagePackage(context.Context, cluster.NodeID, string, []byte, bool) (string, error) {
	return "", cluster.Errorf(cluster.Conflict, "it has no consent")
}

// anyBytes is an endless body that needs no memory.
type anyBytes struct{}

func (anyBytes) Read(p []byte) (int, error) { return len(p), nil }

// uploader returns a function that uploads a package as an administrator.
func uploader(t *testing.T, systems clusterapi.HostSystems) func(query string, body io.Reader) *httptest.ResponseRecorder {
	config := newAPI(t).config()
	config.Systems = systems
	handler := rest.RequestID("cluster")(clusterapi.Router(config))
	return func(query string, body io.Reader) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("POST", "/v1/roll/package"+query, body), httptest.NewRecorder()
		r.Header.Set(rest.TokenHeader, "admin")
		handler.ServeHTTP(w, r)
		return w
	}
}

// A package that is refused whatever it holds is not kept in memory.
func TestRollPackage_IsRefusedBeforeItIsRead(t *testing.T) {
	const size = 200 << 20
	upload := uploader(t, refusingSystems{})
	for query, want := range map[string]string{"": "no consent", "?node=nobody": "could not be found", "?timeout_seconds=x": "must be a number"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		answer := upload(query, io.LimitReader(anyBytes{}, size)).Body.String()
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used >= size || !strings.Contains(answer, want) {
			t.Errorf("%q allocates %d MiB and gets %s, want %q", query, used>>20, answer, want)
		}
	}
}

// While a node reads one package, it refuses another. An empty one starts no roll.
func TestRollPackage_IsReadOneAtATime(t *testing.T) {
	upload := uploader(t, fakeSystems{})
	if w := upload("", nil); w.Code != 400 {
		t.Errorf("an empty package gets %d %s", w.Code, w.Body)
	}
	body, sender := io.Pipe()
	first := make(chan int)
	go func() { first <- upload("", body).Code }()
	_, _ = sender.Write([]byte("!<arch>")) // It returns once the node reads.
	if w := upload("", strings.NewReader("!<arch>")); w.Code != 409 || !strings.Contains(w.Body.String(), "another package") {
		t.Errorf("the second package gets %d %s", w.Code, w.Body)
	}
	sender.Close()
	if status := <-first; status != 202 {
		t.Errorf("the first package gets %d", status)
	}
}
