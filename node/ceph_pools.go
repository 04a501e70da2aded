package node

import (
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/cephpools"
)

// cephPoolsDir is the directory in the data directory with the clients' files for Ceph pools.
const cephPoolsDir = "ceph-pools"

// cephPoolFacts returns the traits of the pools that this node can use, and what is wrong with the
// others. Until the first check of a pool has ended, its trait stays as it is, so that a restart
// does not take the node's work away.
func (i *inventory) cephPoolFacts(view *cluster.View, have *cluster.Node) (traits []string, trouble string) {
	for record := range view.CephPools() {
		p, err := i.cephPools.Pool(record.Name)
		if err == nil {
			err = p.Usable()
		}
		switch unknown := errors.Is(err, cephpools.ErrNotChecked); {
		case err == nil || unknown && have.ReachesBackend(record.Backend()):
			traits = append(traits, record.Backend().Trait())
			trouble = allTroubles(trouble, p.Warning())
		case !unknown:
			trouble = allTroubles(trouble, err.Error())
		}
	}
	return traits, trouble
}
