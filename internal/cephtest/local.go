package cephtest

import (
	"net"
	"os/exec"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// Need requires that Ceph is installed. A test that calls it runs only with the build tag "long".
func Need(t testing.TB) {
	t.Helper()
	testenv.Slow(t)
	testenv.OnlyLong(t)
	for _, program := range Programs {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Missing(t, `%s is not installed; "make test-ceph" installs it`, program)
		}
	}
}

// Local starts a cluster with so many OSDs on a loopback address of its own, until the test ends.
// It calls Need. The test may run in a new network namespace, as "make test-ceph" arranges.
func Local(t testing.TB, osds int) *Cluster {
	t.Helper()
	Need(t)
	if lo, err := net.InterfaceByName("lo"); err == nil && lo.Flags&net.FlagUp == 0 {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			t.Fatalf("bring the loopback interface up: %v: %s", err, out)
		}
	}
	opts := Options{OSDs: osds, Address: testenv.Loopback(t).Address(1), Dir: t.TempDir()}
	c, err := Start(t.Context(), thisHost{}, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// thisHost runs programs as children of the test, which end with it.
type thisHost struct{}

func (thisHost) StartCommand(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Start()
}
