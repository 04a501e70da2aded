package hostnet

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestOpen_RemovesTheProbeOfAKilledDaemon(t *testing.T) {
	testenv.NeedRoot(t)
	path := t.TempDir()
	other, err := netns.OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	lock, err := lockProbes(other, path)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := other.Ensure(probePrefix + "0"); err != nil {
		t.Fatal(err)
	}
	defer other.Remove(probePrefix + "0")
	probesAfterOpen := func() []string {
		dir, err := Open(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		names, _ := dir.List(probePrefix)
		return names
	}
	if left := probesAfterOpen(); !slices.Equal(left, []string{"0"}) {
		t.Errorf("while another daemon probes, the namespaces are %q", left)
	}
	lock.Close()
	if left := probesAfterOpen(); len(left) > 0 {
		t.Errorf("after that daemon has ended, the namespaces are %q", left)
	}
}
