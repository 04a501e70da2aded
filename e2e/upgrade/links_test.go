package upgrade

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// Each node of 0.3.0 gets a data address as it is upgraded, and all nodes can write after each step.
// The connections that were opened meanwhile then survive the loss of the management switch.
func TestUpgrade_NodesGetDataAddresses(t *testing.T) {
	today := harness.NeedHosts(t)
	s := harness.NewCluster(t, cloud.Options{
		Driver: "sim", Binary: buildRelease(t, "0.3.0"),
		Prepare: func(_ context.Context, c *cloud.Cloud) (err error) {
			for len(c.Nodes) < 3 && err == nil {
				_, err = c.AddHost(lab.HostOptions{DiskMiB: 1024, DataLink: true})
			}
			return err
		},
	})
	s.AwaitFaultTolerance()
	allSay := func(want string, args ...string) {
		for _, n := range s.Nodes {
			s.Eventually(n.Name()+" says "+want, time.Minute, func() error {
				out, err := n.Kilonova(s.Ctx, args...)
				if err == nil && !strings.Contains(out, want) {
					err = fmt.Errorf("it says %s", out)
				}
				return err
			})
		}
	}
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Stop(harness.StopGrace))
		n.Binary, n.Flags = today, []string{"--data-address", n.Host.DataAddress()}
		s.Must(n.Start(s.Ctx))
		allSay("kn1", "node", "token", "create")
	}
	for _, n := range s.Nodes {
		allSay(n.Host.DataAddress(), "node", "show", n.Name())
	}
	s.Must(s.Lab.CutLink(s.Ctx, lab.ManagementLink, s.Lab.Hosts()...))
	for _, n := range s.Nodes {
		allSay(n.Name()+": the management link is down", "cluster", "check")
	}
}
