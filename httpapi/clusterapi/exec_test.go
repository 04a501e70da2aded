package clusterapi_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestexec"
)

// Exec implements clusterapi.GuestExecutor.
func (a *api) Exec(_ context.Context, _ *cluster.Instance, req guestexec.Request) (guestexec.Result, error) {
	return guestexec.Result{ExitCode: 3, Stdout: req.Stdin}, nil
}

func TestExec_IsForThoseWhoMayRebuildTheServer(t *testing.T) {
	a := newAPI(t)
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	const request = `{"exec":{"command":["cat"],"stdin":"aGk="}}`
	want := func(token, body string, status int, text string) {
		t.Helper()
		if got, _, reply := a.ask(http.MethodPost, "/instances/i1/exec", token, body); got != status || !strings.Contains(reply, text) {
			t.Errorf("%s gets %d %.200s, want %d with %q", token, got, reply, status, text)
		}
	}
	want("demo", request, http.StatusConflict, "is not running")
	a.reportRunning("i1")
	want("demo", request, http.StatusOK, `"exit_code":3,"stdout":"aGk=","stderr":""`)
	want("viewer", request, http.StatusForbidden, "")
	want("other", request, http.StatusNotFound, "")
	want("", request, http.StatusUnauthorized, "")
	for body, text := range map[string]string{
		`"command":[]`:                          "is empty",
		`"command":["a\u0000"]`:                 "NUL",
		`"command":["a"],"timeout_seconds":301`: "between 1 and 300",
		`"command":["` + strings.Repeat("a", guestexec.MaxCommandBytes+1) + `"]`:                "longer than 32 KiB",
		`"command":["a"],"stdin":"` + strings.Repeat("AAAA", guestexec.MaxInputBytes/3+1) + `"`: "larger than 64 KiB",
	} {
		want("demo", `{"exec":{`+body+`}}`, http.StatusBadRequest, text)
	}
	a.Must(&cluster.UpdateInstance{ID: "i1", Locked: new("owner")})
	want("demo", request, http.StatusConflict, "is locked")
	want("admin", request, http.StatusOK, "")
}
