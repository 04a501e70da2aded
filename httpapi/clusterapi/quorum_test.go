package clusterapi_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type lostQuorum struct{}

func (lostQuorum) LostSince() time.Time { return decided }

// Without a quorum, an administrator's token lists the hosts and opens no other route.
func TestQuorum_IsShownOnlyToAdministrators(t *testing.T) {
	a := newAPI(t)
	config, r := a.config(), chi.NewRouter()
	config.Quorum = lostQuorum{}
	r.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(config)))
	a.handler = r
	a.LoseQuorum(true)
	for _, x := range []struct {
		path, token string
		status      int
	}{{"/quorum", "admin", 200}, {"/quorum", "demo", 403}, {"/quorum", "wrong", 401}, {"/quorum", "", 401}, {"/nodes", "admin", 503}} {
		if status, _, body := a.ask("GET", x.path, x.token, ""); status != x.status || strings.Contains(body, a.Node.Address) != (status == 200) {
			t.Errorf("%s as %q: %d %s", x.path, x.token, status, body)
		}
	}
}
