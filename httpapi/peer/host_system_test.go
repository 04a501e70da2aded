package peer

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

// A node asks a host without a package. The host says whether it consents, and stages nothing.
func TestStagePackage_WithoutDataAsksForConsent(t *testing.T) {
	host := &hostsystem.Host{Consent: filepath.Join(t.TempDir(), "allow-uploads"), Staging: filepath.Join(t.TempDir(), "staged")}
	server := httptest.NewServer(Router(Services{System: host, Log: slog.New(slog.DiscardHandler)}))
	defer server.Close()
	client := NewClient(func(ctx context.Context, _ cluster.NodeID) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	})
	defer client.Close()
	for _, data := range [][]byte{nil, make([]byte, 8<<20)} {
		if _, err := client.StagePackage(t.Context(), "n1", "roll", data, false); err == nil || !strings.Contains(err.Error(), host.Consent) {
			t.Errorf("%d bytes without consent: %v", len(data), err)
		}
	}
	if _, err := client.StagePackage(t.Context(), "n1", "roll", nil, true); err != nil {
		t.Errorf("from root: %v", err)
	}
	if err := os.WriteFile(host.Consent, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := client.StagePackage(t.Context(), "n1", "roll", nil, false); err != nil {
		t.Errorf("with consent: %v", err)
	}
	if _, err := os.Stat(host.Staging); !os.IsNotExist(err) {
		t.Errorf("something was staged: %v", err)
	}
}
