package ha

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A guest in a pool with reflinks gets a snapshot, moves and fails over. On each host, the pool's rows
// then explain what df has gained since the pool was empty, to within 2 %.
func TestPoolContents_AddUpToWhatDfShows(t *testing.T) {
	t.Parallel()
	p := bootInPool(t, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	images := p.images + "/empty"
	p.run(p.Via, "mkfs.xfs", "-q", "-d", "file,size=8g,name="+images)
	p.run(p.Via, "mount", "--mkdir", "-o", "loop", images, "/run/empty")
	metadata := p.usedBytes(p.Via, "/run/empty")

	p.AwaitReplica("")
	p.Kilonova(p.Via, "snapshot", "create", "pooled", "early")
	p.MigratesToReplica()
	dead := p.failOver(harness.ReplicaDeadAfter, func(n *cloud.Node) { p.Must(n.Host.PowerCut()) })
	p.Must(dead.PowerOn(p.Ctx))
	p.mount(dead)
	p.Must(dead.WaitReady(p.Ctx))
	p.awaitPool(" ready\n")
	p.AwaitReplica("")
	seen := map[string]int64{}
	for _, n := range p.Nodes {
		p.Eventually("the rows of "+n.Name()+" add up", time.Minute, func() error {
			var pool struct{ Contents clusterapi.PoolContents }
			p.Must(json.Unmarshal([]byte(p.Kilonova(n, "pool", "show", "fast", "--node", n.Name(), "-o", "json")), &pool))
			c, used := pool.Contents, p.usedBytes(n, poolPath(n))
			rows := c.SmallerBytes
			for _, item := range c.Largest {
				rows += item.Bytes
				seen[item.Kind] += item.Bytes
			}
			t.Logf("%s: df has %d bytes, of which %d are metadata; the rows are %+v", n.Name(), used, metadata, c)
			if off := max(used-metadata-rows, rows+metadata-used); off > used/50 || c.UsedBytes-used > used/50 || used-c.UsedBytes > used/50 {
				return fmt.Errorf("they are off by %d of %d bytes", off, used)
			}
			return nil
		})
	}
	if seen["volume"] == 0 || seen["replica"] == 0 || seen["snapshot"] == 0 {
		t.Errorf("the rows lack the disk, its replica or its snapshot: %v", seen)
	}
}

func (p *pooled) usedBytes(n *cloud.Node, path string) int64 {
	used, err := strconv.ParseInt(strings.Fields(p.run(n, "df", "-B1", "--output=used", path))[1], 10, 64)
	p.Must(err)
	return used
}

// A disk limit and a network limit are set and lifted under a running guest whose disk has a replica.
func TestLimits_ChangeWhileTheGuestRuns(t *testing.T) {
	t.Parallel()
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	s.CreateGuestResources(harness.BuildSmall(t))
	home := s.Nodes[0]
	g := s.BootGuest("limited", home, "--property", "kilonova:replicas=2")
	g.AwaitReplica("")
	before := g.Report()
	for _, limit := range []string{"500", "off"} {
		s.Kilonova(home, "server", "set", "limited", "--limit", "disk_write_iops_sec="+limit)
		s.Eventually("the limit is "+limit, time.Minute, func() error {
			for _, which := range []string{"--live", "--config"} {
				out, err := home.Host.Run(s.Ctx, "virsh", "blkdeviotune", g.ID, "vda", which)
				if want := "write_iops_sec : " + strings.Replace(limit, "off", "0", 1) + " "; !strings.Contains(strings.Join(strings.Fields(strings.ReplaceAll(out, ":", " : ")), " "), want) {
					return fmt.Errorf("libvirt has %s: %w", out, err)
				}
			}
			return nil
		})
	}
	// What a guest sends is limited at the host's end of its veth. 1,250 KiB/s are 10,240 kbit/s.
	for _, limit := range []string{"1250", "off"} {
		s.Kilonova(home, "server", "set", "limited", "--limit", "vif_outbound_average="+limit)
		s.Eventually("the network limit is "+limit, time.Minute, func() error {
			out, err := home.Host.Run(s.Ctx, "tc", "qdisc", "show")
			if err == nil && strings.Contains(out, "rate 10240Kbit") != (limit != "off") {
				return fmt.Errorf("the host has %s", out)
			}
			return err
		})
	}
	g.KeepsRunning(before)
}
