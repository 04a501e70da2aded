package node

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// A host on which the daemon could not start is refused by init and by join, which create nothing.
func TestEnrolment_ChecksTheHostBeforeItCreatesAnything(t *testing.T) {
	l := newLAN(t)
	occupy := func(port int) func(*testing.T, *Config) {
		return func(t *testing.T, cfg *Config) {
			other, err := net.Listen("tcp", cfg.at(port))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { other.Close() })
		}
	}
	for want, spoil := range map[string]func(*testing.T, *Config){
		"TCP port 8774": occupy(APIPort),
		"TCP port 7443": occupy(PeerPort),
		"TCP port 7946": occupy(GossipPort),
		"UDP port 7946": func(t *testing.T, cfg *Config) {
			other, err := net.ListenPacket("udp", cfg.at(GossipPort))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { other.Close() })
		},
		"shorter --data-dir": func(_ *testing.T, cfg *Config) { cfg.DataDir = filepath.Join(cfg.DataDir, strings.Repeat("d", 100)) },
		"--shared-dir":       func(_ *testing.T, cfg *Config) { cfg.SharedDir = "shared" },
		"except ':'":         func(_ *testing.T, cfg *Config) { cfg.Zone = "dc1:room2" },
		"--zone":             func(_ *testing.T, cfg *Config) { cfg.Zone = "a\tb" },
	} {
		t.Run(want, func(t *testing.T) {
			cfg := l.config(1)
			spoil(t, &cfg)
			_, initErr := Init(cfg)
			for _, err := range []error{initErr, Join(t.Context(), cfg, l.net.Address(2), "")} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want an error about %s", err, want)
				}
			}
			if _, err := os.Stat(cfg.DataDir); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the data directory was created: %v", err)
			}
		})
	}
}

// The version is only displayed. A node starts and reports its inventory whatever it is.
func TestRun_AnyVersionIsAccepted(t *testing.T) {
	l := newLAN(t)
	cfg := l.config(1)
	cfg.Version = "v0.0.0-20261227122526-98a5d2d0abcd+é\n" + strings.Repeat("x", 300)
	if _, err := Init(cfg); err != nil {
		t.Fatal(err)
	}
	n := l.run(cfg)
	l.until("the node leads", func() bool { return n.knows(cfg.Name, cfg.Bind) })
}

// What the hypervisor says about itself is only displayed, so it must not make the inventory invalid.
func TestFacts_AreMadePrintable(t *testing.T) {
	got := facts(virt.Host{CPU: virt.CPU{Model: strings.Repeat("x", 300), Vendor: "a\x00b"}}, nil)
	if len(got.CPUModel) != maxDisplayed || got.CPUVendor != "a b" {
		t.Errorf("got the model %q and the vendor %q", got.CPUModel, got.CPUVendor)
	}
}
