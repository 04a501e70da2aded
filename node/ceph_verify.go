package node

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/virt"
)

// Limits of trying a pool before it is registered: of each request to Ceph, and of all.
const (
	cephTrialTimeout = 10 * time.Second
	cephTrialWithin  = 45 * time.Second
)

// cephTrialsDir holds the files of the pools that are being tried.
const cephTrialsDir = "ceph-trials"

// cephVerifier tries Ceph pools from this node.
type cephVerifier struct {
	dir             string
	checkNamespaces func(context.Context) error
}

// checkRBDNamespaces returns an error if this node's hypervisor is too old for RBD namespaces. One
// that does not answer is reported elsewhere.
func (n *node) checkRBDNamespaces(ctx context.Context) error {
	if n.cfg.Witness {
		return nil
	}
	checker, ok := n.host.driver.(virt.RBDNamespaceChecker)
	if !ok {
		return nil
	}
	if err := checker.CheckRBDNamespaces(ctx); !errors.Is(err, virt.ErrUnavailable) {
		return err
	}
	return nil
}

// newCephVerifier also deletes the keys that a crash has left.
func (n *node) newCephVerifier() cephVerifier {
	v := cephVerifier{n.dir.file(cephTrialsDir), n.checkRBDNamespaces}
	_ = os.RemoveAll(v.dir) // Only root can read what stays.
	return v
}

// withClient calls use with a client whose files, which hold the key, exist only meanwhile.
func (v cephVerifier) withClient(p *cluster.CephPool, use func(*rbd.Client) error) error {
	if err := os.MkdirAll(v.dir, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(v.dir, "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	client, err := cephpools.Open(dir, p, cephTrialTimeout)
	if err != nil {
		return err
	}
	return use(client)
}

// VerifyPool implements clusterapi.CephVerifier.
func (v cephVerifier) VerifyPool(ctx context.Context, p *cluster.CephPool) (fsid string, err error) {
	ctx, cancel := context.WithTimeout(ctx, cephTrialWithin)
	defer cancel()
	if p.Namespace != "" {
		if err := v.checkNamespaces(ctx); err != nil {
			return "", err
		}
	}
	err = v.withClient(p, func(client *rbd.Client) (err error) {
		fsid, err = client.Verify(ctx)
		return err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = rbd.ErrUnavailable
	}
	return fsid, err
}
