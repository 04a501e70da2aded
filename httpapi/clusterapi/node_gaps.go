package clusterapi

import (
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// gatedProtections are the protections that are off without any refusal while a node is too old for them.
var gatedProtections = []struct {
	gate uint32
	name string
}{
	{cluster.FreezeCommands, "freezing HA guests instead of powering them off"},
	{cluster.SurvivingCopyCommands, "keeping the last consistent copy of a replica"},
	{cluster.WriteRecordCommands, "the record of recent writes"},
	{cluster.ProofCommands, "checking the disk that stays before a copy is deleted"},
	{cluster.ExitCommands, "copies of templates and of shelved servers' volumes"},
}

// protectionGaps says where a node, together with the cluster's settings, protects less than it seems
// to. protected is the number of its HA-protected instances.
func protectionGaps(view *cluster.View, n *cluster.Node, protected int) (out []string) {
	var off []string
	for _, p := range gatedProtections {
		if n.Commands < p.gate {
			off = append(off, p.name)
		}
	}
	if len(off) > 0 {
		out = append(out, "it runs an older release, so these are off on all nodes until it is upgraded or removed: "+strings.Join(off, "; "))
	}
	if l := view.Settings().Lease; n.Host.Watchdog && protected > 0 && l.Short() != l && view.AllKnow(cluster.FreezeCommands) {
		out = append(out, fmt.Sprintf("the hardware watchdog can reset the host later than its guests fail over: if the kernel hangs and then resumes, "+
			"a guest may briefly run twice, but cannot write to the new one's disks (`kilonova cluster settings --lease-freeze %v` waits for the reset)", l.Stop))
	}
	return out
}
