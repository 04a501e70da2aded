package storagewatch

import (
	"context"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// guestDirs can have guests' data or keys, beside the data directory and the pools.
var guestDirs = []string{"/var/lib/libvirt", "/var/lib/iscsi", "/var/cache/kilonova", "/var/log/libvirt", "/var/tmp",
	"/etc/libvirt/qemu", "/etc/libvirt/secrets", "/tmp"}

// encryptedHost is the part of hostdisk.Host that knows what is encrypted.
type encryptedHost interface {
	IsEncrypted(path string) bool
	IsPlain(path string) bool
	HasPlainSwap() bool
	UnlockProblem(path string) string
	RecoveryKey() (string, error)
}

// Encryption tells the cluster what an encrypted host leaves in plain text, and its recovery key.
type Encryption struct {
	Host    encryptedHost
	DataDir string
	Cluster loop.Replica
}

// Observe fills in the facts of a node's record, and stores its recovery key if the state has another.
func (e Encryption) Observe(ctx context.Context, view *cluster.View, n *cluster.Node) error {
	dataDir := resolve(ctx, e.DataDir)
	n.Host.UnlockProblem = printable.Text(e.Host.UnlockProblem(dataDir), 200)
	if n.Host.Encrypted, n.Host.Plain = false, ""; !e.Host.IsEncrypted(dataDir) {
		return nil
	}
	var plain []string
	if e.Host.HasPlainSwap() {
		plain = append(plain, "swap")
	}
	for _, dir := range guestDirs {
		if !n.Witness && e.Host.IsPlain(resolve(ctx, dir)) {
			plain = append(plain, dir)
		}
	}
	for p := range view.StoragePools() {
		// The path of a pool whose mount is missing leads to another disk.
		status, reported := view.PoolStatus(p.Backend(), n.ID)
		if dir, _ := p.DirectoryOn(n.ID); dir.Node == n.ID && reported && status.Problem == "" && !e.Host.IsEncrypted(resolve(ctx, dir.Path)) {
			plain = append(plain, "pool "+p.Name)
		}
	}
	n.Host.Encrypted, n.Host.Plain = true, printable.Text(strings.Join(plain, ", "), 200)
	key, err := e.Host.RecoveryKey()
	if stored, ok := view.RecoveryKey(n.ID); key != "" && (!ok || stored.Key != key || stored.Name != n.Name) {
		return loop.Propose(ctx, e.Cluster, &cluster.PutRecoveryKey{Node: n.ID, Key: key})
	}
	return err
}
