package defaults

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// A stranger learns nothing about the hosts, and no encrypted volume is stored beside its key.
func TestSecrets_StayInTheCluster(t *testing.T) {
	s := newCluster(t)
	via := s.Nodes[0]
	s.Must(s.Do(s.Ctx, via, cloud.Request{Path: "/metrics"}, nil, http.StatusOK))
	s.Must(s.Do(s.Ctx, via, cloud.Request{Path: "/metrics", Header: map[string]string{"X-Auth-Token": ""}}, nil, http.StatusUnauthorized))

	said := fmt.Sprint(via.Kilonova(s.Ctx, "volume", "create", "vault", "--size", "1", "--type", "local-encrypted"))
	if !strings.Contains(said, "beside their keys") {
		t.Errorf("an encrypted volume on hosts that are not encrypted: %s", said)
	}
}
