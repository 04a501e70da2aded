package main

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

// memoryDir is a file system in memory that every Linux has.
const memoryDir = "/dev/shm"

// leaseInMemory moves a node's lease directory into memory, where a node with real guests has it. A
// simulated node has it in its data directory, and would write to the disk before every start. The
// node must not be starting guests.
func (t *testCluster) leaseInMemory(n *localcluster.Node) error {
	path, target := filepath.Join(n.Dir, "lease"), filepath.Join(t.leaseDirs(), n.Name)
	if err := os.MkdirAll(target, 0o700); err != nil {
		return err
	}
	for {
		// The node makes the directory again if it renews its lease between these two calls.
		if err := os.Rename(path, path+"."+rand.Text()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := os.Symlink(target, path); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}

func (t *testCluster) leaseDirs() string { return filepath.Join(memoryDir, filepath.Base(t.dir)) }
