package httpapi_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// loseHostOf adds a second node, and confirms that the host of a server is dead.
func (c *restoreCloud) loseHostOf(in *cluster.Instance) (second cluster.NodeID) {
	other := c.Node
	other.ID, other.Name, other.Address = "second", "second", "192.0.2.99"
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: c.Local().Time().Add(time.Hour)}})
	c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: other})
	c.Must(&cluster.LoseNode{Node: in.Node})
	return other.ID
}

// A server gains settings and an operator after its backup. The one that takes its place has them, and its
// backups, from which it can be restored in place.
func TestTakePlace_KeepsTheSettingsAndBackups(t *testing.T) {
	c := newRestoreCloud(t)
	backup, lost, _ := c.savedServer()
	metadata, tags := map[string]string{cluster.KeyStartOrder: "2", "role": "db"}, []string{"production"}
	c.Must(&cluster.UpdateInstance{ID: lost.ID, Metadata: &metadata, Tags: &tags})
	c.Must(&cluster.PutServerGrant{Grant: cluster.ServerGrant{Server: lost.ID, User: lost.User}})
	second := c.loseHostOf(lost)
	restore := "POST /cluster/v1/backups/" + backup + "/restore"
	id := field(t, c.expect("demo", restore, takePlace, 202, ""), "restore", "server_id")
	made, _ := c.Local().Instance(cluster.InstanceID(id))
	if made.StartOrder() != 2 || !slices.Equal(made.Spec.Tags, tags) || len(slices.Collect(c.Local().ServerGrants(made.ID))) != 1 {
		t.Errorf("the new server is %+v", made.Spec)
	}
	c.restoreOn(second, made, "the target is down")
	c.expect("demo", "GET /cluster/v1/backups?server="+id, "", 200, backup)
	c.expect("demo", "GET /cluster/v1/instances/vm/restore-point", "", 200, id)
	c.expect("demo", restore, `{"restore":{"replace":true,"server":"vm"}}`, 202, id)
}

func TestRestorePoint_RefusesBadInput(t *testing.T) {
	c := newRestoreCloud(t)
	backup, in, _ := c.savedServer()
	const point = "GET /cluster/v1/instances/vm/restore-point"
	c.expect("demo", point+"?before=yesterday", "", 400, "must be a time")
	c.expect("demo", point+"?before=2001-01-01T00:00:00Z", "", 404, "Its oldest is from")
	c.expect("demo", "POST /cluster/v1/backups/"+backup+"/restore", `{"restore":{"roll_back_volumes":true}}`, 400, "replaces a server's disks")
	c.Must(&cluster.DeleteInstance{ID: in.ID})
	c.Must(&cluster.ForgetInstance{ID: in.ID})
	c.expect("demo", point, "", 200, backup)
	c.expect("other", point, "", 404, "")
	c.expect("other", "GET /cluster/v1/instances/"+string(in.ID)+"/restore-point", "", 404, "")
}

// A rebuild abandons the data of a server's backup. Lists and the status say so, and only its ID restores it.
func TestRestorePoint_PassesOverAbandonedData(t *testing.T) {
	c := newRestoreCloud(t)
	backup, in, _ := c.savedServer()
	const point = "GET /cluster/v1/instances/vm/restore-point"
	c.expect("demo", "GET /cluster/v1/backups", "", 200, `"abandoned":false`)
	c.Must(&cluster.RebuildInstance{ID: in.ID, Image: in.Spec.Image, Boot: in.Spec.Boot})
	c.expect("demo", point, "", 404, "To restore one anyway, name it. The last one is "+backup)
	c.expect("demo", "GET /cluster/v1/backups", "", 200, `"abandoned":true`)
	c.expect("demo", "GET /cluster/v1/status", "", 200, `"last_backup":null`)
	c.Must(&cluster.DeleteInstance{ID: in.ID})
	c.Must(&cluster.ForgetInstance{ID: in.ID})
	c.expect("demo", point, "", 404, "abandoned")
	c.expect("demo", "POST /cluster/v1/backups/"+backup+"/restore", `{"restore":{}}`, 202, "")
}
