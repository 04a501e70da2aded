package haproxy

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestWeights_KeepTheirProportionsWhenScaled(t *testing.T) {
	p := &spec.Pool{Members: []spec.Member{{}, {Weight: 1}, {Weight: 128}, {Weight: 3, Backup: true}}}
	p.Members = append(p.Members, slices.Repeat([]spec.Member{{Weight: 256}}, 996)...)
	for algorithm, want := range map[spec.Algorithm][]int{
		spec.HashSourceIP: {0, 1, 2, 3, 4}, spec.HashSourceIPPort: {0, 1, 2, 3, 4}, spec.RoundRobin: {0, 1, 128, 3, 256},
	} {
		p.Algorithm = algorithm
		if got := new(config).weights(p)[:5]; !slices.Equal(got, want) {
			t.Errorf("algorithm %d has the weights %v, want %v", algorithm, got, want)
		}
	}
}

func TestSurplus_LimitsTheNumberAndTheMemoryOfOldProcesses(t *testing.T) {
	for size, want := range map[int64]int{1: 4, 30: 17, 100: 19} {
		if got := surplus(make([]int, 20), 100, func(int) int64 { return size }); len(got) != want {
			t.Errorf("%d of 20 processes of size %d are stopped, want %d", len(got), size, want)
		}
	}
	if privateBytes(os.Getpid()) <= 0 {
		t.Error("this process seems to have no memory")
	}
}

// Every start fails, because the directory cannot be created. Only a change ends the backoff.
func TestApply_BacksOffWhileAConfigurationFails(t *testing.T) {
	testenv.NeedPrograms(t, "haproxy")
	synctest.Test(t, func(t *testing.T) {
		p := New(filepath.Join(os.DevNull, "web"), nil)
		for port := range uint16(2) {
			s := &spec.Balancer{Address: netip.MustParsePrefix("10.0.0.2/24"), Listeners: []spec.Listener{{Port: port, Proxy: &spec.Proxy{}}}}
			for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 300, 300} {
				err := p.Apply(t.Context(), s, nil)
				time.Sleep(seconds * time.Second)
				early := p.NeedsApply()
				if time.Sleep(time.Second); err == nil || early || !p.NeedsApply() {
					t.Fatalf("the retry after %v is not due in %d s", err, seconds)
				}
			}
		}
	})
}
