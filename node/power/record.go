package power

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
)

// record is what outlasts the daemon.
type record struct {
	// Boot is the last boot of the host in which the cluster was not shut down.
	Boot string `json:"boot"`

	// Pending has the guests that are to start again. Each has the time until which it may still obey
	// its power button, in case it runs.
	Pending map[cluster.InstanceID]time.Time `json:"pending"`
}

func (a *Agent) load() {
	a.record.Boot = a.LastBoot
	data, err := os.ReadFile(a.File)
	if err == nil {
		err = json.Unmarshal(data, &a.record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.Log.Warn("failed to read which guests were shut down, they may start out of order or stay off", "file", a.File, "err", err)
	}
	if a.record.Pending == nil {
		a.record.Pending = map[cluster.InstanceID]time.Time{}
	}
}

// save writes the record if it has changed. A full disk must not keep guests from shutting down.
func (a *Agent) save() {
	a.mu.Lock()
	unsaved := a.unsaved
	data, err := json.Marshal(a.record)
	a.unsaved = false
	a.mu.Unlock()
	if err == nil && unsaved {
		err = durable.Replace(a.File, data)
	}
	if err != nil {
		a.Log.Warn("failed to record which guests are shut down, they may stay off if only the daemon restarts", "err", err)
	}
}

// remember adds a guest to the record. The caller holds mu.
func (a *Agent) remember(id cluster.InstanceID) {
	if _, ok := a.record.Pending[id]; !ok {
		a.record.Pending[id], a.unsaved = time.Time{}, true
		a.poke()
	}
}

// Pending implements reconcile.Power.
func (a *Agent) Pending(id cluster.InstanceID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, ok := a.record.Pending[id]
	return ok
}
