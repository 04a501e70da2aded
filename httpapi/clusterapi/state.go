package clusterapi

import (
	"encoding/hex"
	"strings"
)

// State is a digest of all that a node holds at one index, and what is wrong with it.
type State struct {
	Index      uint64   `json:"index"`
	Hash       string   `json:"hash"`       // SHA-256 of a snapshot: nodes that show different ones at one index have diverged
	Violations []string `json:"violations"` // promises of the state that do not hold, as cluster.View.Verify names them
}

var ShowState = route("GET /state", forAdmins, classRead, (*call).showState,
	spec{reply: "state", summary: "Show the state's hash", doc: "#cluster"})

// showState costs as much as writing and reading a snapshot. Asked for stale, each node tells of its own.
func (c *call) showState() (State, error) {
	hash := c.view.Hash()
	out := State{Index: c.view.Index(), Hash: hex.EncodeToString(hash[:]), Violations: []string{}}
	if err := c.view.Verify(); err != nil {
		out.Violations = strings.Split(err.Error(), "\n")
	}
	return out, nil
}
