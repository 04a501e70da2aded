package clusterapi

import (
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

// protectionGaps names the protections that a node of an older release keeps off.
func protectionGaps(n *cluster.Node) (out []string) {
	var off []string
	for _, p := range gatedProtections {
		if n.Commands < p.gate {
			off = append(off, p.name)
		}
	}
	if len(off) > 0 {
		out = append(out, "it runs an older release, so these are off on all nodes until it is upgraded or removed: "+strings.Join(off, "; "))
	}
	return out
}
