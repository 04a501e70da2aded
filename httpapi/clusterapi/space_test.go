package clusterapi_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// fixedSpace is storage of a fixed size, which fails while it is down.
type fixedSpace struct{ down bool }

func (f *fixedSpace) SharedDirSpace() (clusterapi.Space, bool) {
	return clusterapi.Space{UsedBytes: 1, FreeBytes: 2}, !f.down
}

func (f *fixedSpace) PoolSpace(context.Context, *cluster.CephPool) (clusterapi.Space, error) {
	if f.down {
		return clusterapi.Space{}, errors.New("no monitor answers")
	}
	return clusterapi.Space{UsedBytes: 1, FreeBytes: 2}, nil
}

// Storage that cannot be measured is an error, and never shown as empty.
func TestSpace_IsForAdministratorsAndNeverGuessed(t *testing.T) {
	a, storage := newAPI(t), &fixedSpace{}
	cfg, r := a.config(), chi.NewRouter()
	cfg.Ceph, cfg.Space = namedCephs{}, storage
	r.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(cfg)))
	a.handler = r
	a.as("admin", 404, "GET /ceph-pools/fast/space", "")
	a.as("admin", 201, "POST /ceph-pools", newCephPool)
	for _, request := range []string{"GET /ceph-pools/fast/space", "GET /shared-dir/space"} {
		storage.down = false
		a.as("demo", 403, request, "")
		if text := a.as("admin", 200, request, ""); !strings.Contains(text, `"used_bytes":1,"free_bytes":2`) {
			t.Errorf("%s gives %s", request, text)
		}
		storage.down = true
		a.as("admin", 409, request, "")
	}
}
