package restore

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// A deleted project's backup gets a new owner. That of a lost cluster does not.
func TestRestoreInto_FromAProjectThatIsGone(t *testing.T) {
	c := resttest.NewCloud(t)
	for from, want := range map[string]bool{c.Local().Authority().ClusterID: true, "a lost cluster": false} {
		p := &Planner{View: c.Local(), Backup: &cluster.Backup{Project: "gone"}, Admin: true}
		p.Backup.Saved = &cluster.BackupContents{Cluster: from}
		if p.RestoreInto(c.Projs["demo"]); p.newOwner != want {
			t.Errorf("a backup of the cluster %q has a new owner: %v", from, p.newOwner)
		}
	}
}

// A private flavor does not follow a server into another project, even after its deletion.
func TestChooseFlavor_RefusesADeletedPrivateOne(t *testing.T) {
	c := resttest.NewCloud(t)
	p := &Planner{View: c.Local(), Backup: &cluster.Backup{Project: c.Projs["demo"]}, Admin: true}
	p.RestoreInto(c.Projs["other"])
	spec := &cluster.Spec{Flavor: cluster.Flavor{ID: "gone", Name: "gone", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, Private: true}}
	if err := p.chooseFlavor(spec, ""); cluster.CodeOf(err) != cluster.Forbidden {
		t.Errorf("the answer is %v", err)
	}
}
