package failover

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// TooFewHosts says, as a clause, why no server of the cluster can fail over. It returns "" if there
// are two hosts, and a third node that keeps the quorum.
func TooFewHosts(view *cluster.View) string {
	hosts, nodes := 0, 0
	for n := range view.Nodes() {
		if nodes++; !n.Witness {
			hosts++
		}
		if hosts >= 2 && nodes >= 3 {
			return ""
		}
	}
	return fmt.Sprintf("failover needs three hosts, or two and a witness, and this cluster has only %d", hosts)
}
