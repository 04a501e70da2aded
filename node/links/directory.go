package links

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"sync/atomic"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
)

// Directory has the IP addresses of the nodes with two links. It keeps them in a file, because a
// node that starts may need the data link to learn which part of its log is committed.
type Directory struct {
	path    string
	log     *slog.Logger
	current atomic.Pointer[listing]
}

type listing struct {
	Index uint64                       `json:"index"` // of the view that it was taken from
	Nodes map[cluster.NodeID][2]string `json:"nodes"` // by Link
}

// OpenDirectory reads the file, if there is one.
func OpenDirectory(path string, log *slog.Logger) *Directory {
	d, saved := &Directory{path: path, log: log}, &listing{}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("failed to read the saved data addresses, will take them from the cluster's state", "file", path, "err", err)
		saved = &listing{}
	}
	d.current.Store(saved)
	return d
}

// Addresses returns a node's address on each Link, or empty strings.
func (d *Directory) Addresses(node cluster.NodeID) [2]string { return d.current.Load().Nodes[node] }

// NodeAt returns the node with a management address, or "".
func (d *Directory) NodeAt(address string) cluster.NodeID {
	for node, addresses := range d.current.Load().Nodes {
		if addresses[Management] == address {
			return node
		}
	}
	return ""
}

// Run follows the state until ctx ends.
func (d *Directory) Run(ctx context.Context, latest func() *cluster.View) {
	for unsaved := false; ; {
		if changed := d.update(latest()); changed || unsaved {
			text, err := json.Marshal(d.current.Load())
			if err == nil {
				err = durable.Replace(d.path, text)
			}
			if unsaved = err != nil; unsaved && changed {
				d.log.Warn("failed to save the data addresses, will retry", "err", err)
			}
		}
		if !backoff.Sleep(ctx, reportEvery) {
			return
		}
	}
}

func (d *Directory) update(view *cluster.View) (changed bool) {
	old, now := d.current.Load(), &listing{Index: view.Index(), Nodes: map[cluster.NodeID][2]string{}}
	for l := range view.Links() {
		if n, ok := view.Node(l.Node); ok {
			now.Nodes[n.ID] = [2]string{n.Address, l.DataAddress}
		}
	}
	if now.Index < old.Index || maps.Equal(now.Nodes, old.Nodes) {
		return false
	}
	d.current.Store(now)
	return true
}
