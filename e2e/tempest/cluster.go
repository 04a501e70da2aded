package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

// physicalNetwork is the provider network of every node.
const physicalNetwork = "lan"

// testCluster is the cluster that Tempest tests.
type testCluster struct{ *localcluster.Cluster }

// newTestCluster makes a cluster below dir and waits until all its nodes accept servers. The nodes
// share a directory, because a test attaches its volume wherever its servers are.
func newTestCluster(ctx context.Context, binary, dir, loopback string) (*testCluster, error) {
	shared := filepath.Join(dir, "shared")
	if err := os.MkdirAll(shared, 0o700); err != nil {
		return nil, err
	}
	c, err := localcluster.New(localcluster.Options{Binary: binary, Dir: dir, Name: "sim", Loopback: loopback, Flags: []string{
		"--sim-boot-delay", "50ms", "--bridge", physicalNetwork + "=br0", "--shared-dir", shared,
		"--import-from", "127.0.0.0/8", "--log-level", "warn",
	}})
	if err != nil {
		return nil, err
	}
	if err := c.Form(ctx); err != nil {
		return nil, errors.Join(c.WithLogs(err), c.Close())
	}
	t := &testCluster{c}
	if err := t.addBackupTarget(ctx, binary, filepath.Join(dir, "backups")); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return t, nil
}

func (t *testCluster) addBackupTarget(ctx context.Context, binary, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	add := exec.CommandContext(ctx, binary, "backup", "target", "add", "tempest", "--dir", dir, "--data-dir", t.first().Dir)
	if out, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("add a backup target: %w: %s", err, out)
	}
	return nil
}

func (t *testCluster) first() *localcluster.Node { return t.Nodes[0] }

// close stops the nodes. A node that exited earlier is an error, because it makes Tempest's results
// meaningless.
func (t *testCluster) close() error {
	var errs []error
	for _, n := range t.Nodes {
		if p := n.Process(); p.Exited() {
			errs = append(errs, fmt.Errorf("%s exited during the run: %v", n.Name, p.Wait()))
		}
	}
	return errors.Join(append(errs, t.Close())...)
}
