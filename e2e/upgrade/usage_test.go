package upgrade

import (
	"errors"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// One of two nodes is upgraded. "server why" explains the guest on either, and the usage history that
// the release began follows the guest in both directions.
func TestUpgrade_ExplainsServersBesideTheRelease(t *testing.T) {
	t.Parallel()
	today := harness.NeedHosts(t)
	u := &upgrade{former: buildRelease(t, lastRelease), today: today}
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, Binary: u.former, Flags: harness.NamedCPU})
	s.CreateGuestResources(harness.BuildSmall(t))
	first, second := s.Nodes[0], s.Nodes[1]
	g := s.BootGuest("kept", first)
	oldest := func() (began int64, err error) {
		var got struct{ Usage clusterapi.Usage }
		err = s.Get(s.Ctx, second, "/cluster/v1/instances/"+g.ID+"/usage", &got)
		for i, v := range got.Usage.Series["cpu"] {
			if v != nil {
				return got.Usage.Times[i], nil
			}
		}
		return 0, errors.Join(err, errors.New("it has no sample"))
	}
	var began int64
	s.Eventually("the release has sampled the guest", harness.ActLimit, func() (err error) { began, err = oldest(); return err })

	u.swap(s, first, today)
	for _, host := range []*cloud.Node{second, first} {
		before := g.Report()
		g.Action("os-migrateLive", harness.Object{"host": host.Name(), "block_migration": "auto"})
		g.AwaitMigration(before)
		s.Eventually("the history is on "+host.Name(), harness.ActLimit, func() error {
			if now, err := oldest(); err != nil || now != began {
				return errors.Join(err, errors.New("its start is missing"))
			}
			return nil
		})
		said := s.Kilonova(first, "server", "why", g.ID)
		if !strings.Contains(said, "A live migration ran") {
			t.Errorf("on %s, server why says:\n%s", host.Name(), said)
		}
	}
}
