package ha

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// spaceCluster has simulated hosts of 7,000 GiB. Commands run on the first one.
type spaceCluster struct {
	*harness.Cluster
	via *cloud.Node
}

func newSpaceCluster(t *testing.T, nodes int) spaceCluster {
	s := spaceCluster{Cluster: harness.NewSimCluster(t, nodes, "--sim-disk-gib", "7000")}
	s.via = s.Nodes[0]
	s.CreateSimResources(s.via)
	s.do("quota set admin --gigabytes -1")
	return s
}

func (s spaceCluster) do(command string) string {
	s.T.Helper()
	return s.Kilonova(s.via, strings.Fields(command)...)
}

func (s spaceCluster) refused(command, want string) {
	s.T.Helper()
	if _, err := s.via.Kilonova(s.Ctx, strings.Fields(command)...); err == nil || !strings.Contains(err.Error(), want) {
		s.T.Fatalf("%s: got %v, want %q", command, err, want)
	}
}

func (s spaceCluster) shows(command, want string) {
	s.T.Helper()
	s.Eventually(command+" shows "+want, time.Minute, func() error {
		out, err := s.via.Kilonova(s.Ctx, strings.Fields(command)...)
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("it shows %s", out)
		}
		return err
	})
}

func (s spaceCluster) shell(n *cloud.Node, script string, args ...string) {
	s.T.Helper()
	_, err := n.Host.Run(s.Ctx, append([]string{"sh", "-ec", script}, args...)...)
	s.Must(err)
}

// An empty server takes more than half of its host. It has three snapshots, and rolls back to one.
func TestSpace_ALargeServerHasSnapshots(t *testing.T) {
	s := newSpaceCluster(t, 1)
	s.do("server create --image tiny --flavor tiny --disk 4096 --wait large")
	for _, name := range []string{"one", "two", "three"} {
		s.do("snapshot create large " + name)
	}
	s.do("snapshot rollback large two")
	s.shows("pool show local -o json", `"allocated_gib": 4099`)
}

// Two of three hosts have a pool of 7 GiB. A replicated server of 4 GiB leaves no space for another,
// and fails over. Its snapshots then take neither the floor of free space nor reserved space.
func TestSpace_IsCountedForEachPool(t *testing.T) {
	images := t.TempDir()
	s := newSpaceCluster(t, 3)
	s.SetReplicaLease()
	home, other := s.Nodes[1], s.Nodes[2]
	for _, n := range []*cloud.Node{home, other} {
		s.shell(n, `mkfs.ext4 -q -m 0 "$0" 7600M; mount --mkdir -o loop "$0" /run/fast`, filepath.Join(images, n.Name()))
		s.do("pool add fast --dir /run/fast --node " + n.Name())
	}
	const create = "server create --image tiny --flavor tiny --disk 4 --pool fast --wait "
	id := harness.AnyUUID.FindString(s.do(create + "--property kilonova:ha=true --property kilonova:replicas=2 db --host " + home.Name()))
	db := &harness.Guest{Cluster: s.Cluster, Server: s.AwaitSettled(id), Via: s.via}
	if on := db.AwaitReplica(""); on != other {
		t.Fatalf("the replica is on %s", on.Name())
	}
	s.refused(create+"second", "No valid host")
	s.shows("server why second", other.Name()+" has only 3 of the 4 GiB needed in pool fast")
	s.shows("server why second", s.via.Name()+" has no usable pool fast")
	s.do("server delete --wait second")

	s.shows("node show "+home.Name(), `"ha_protected": 1`)
	s.Must(home.Host.PowerCut())
	s.Eventually("the server runs on its replica", time.Minute, func() error {
		v, err := s.Show(s.via, id)
		if err == nil && (v.Host != other.Name() || v.Status != "ACTIVE" || v.TaskState != "") {
			err = fmt.Errorf("it is %s on %s", v.Status, v.Host)
		}
		return err
	})

	s.shell(other, `yes | dd of="$(find /run/fast -name disk)" bs=1M seek=10 count=1030 iflag=fullblock conv=notrunc,fsync
		fallocate -l $(($(df -m --output=avail /run/fast | tail -1) - 1200))M /run/fast/foreign`)
	s.refused("snapshot create db one", "enough free space")
	s.shell(other, "rm /run/fast/foreign")
	s.shows("pool show fast -o json", `"allocated_gib": 8`)
	s.do("snapshot create db one")
	s.refused("snapshot create db two", "needed in pool fast")
	s.shows("pool show fast -o json", `"allocated_gib": 6`)
	s.Must(s.Do(s.Ctx, s.via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/snapshots", Body: harness.Object{
		"snapshot": harness.Object{"volume_id": harness.AnyUUID.FindString(s.do("volume list")), "force": true}}}, nil, http.StatusAccepted))
	s.shows("volume snapshot list", "error")
	s.shell(other, `test "$(find /run/fast -size +1G | wc -l)" = 2`)
}
