package disks

import (
	"maps"
	"slices"
)

// history records which actions of a run have taken effect, and on what.
type history struct {
	effects map[string]bool
	met     map[string]map[string]bool // by server or volume, the names of the actions
	server  map[string]string          // by volume, the server that has had it last
}

// attach counts what happens to a volume, earlier or later, as happening to a server too.
func (h *history) attach(volume, server string) {
	h.server[volume] = server
	maps.Copy(h.of(server), h.of(volume))
}

func (h *history) of(subject string) map[string]bool {
	if h.met[subject] == nil {
		h.met[subject] = map[string]bool{}
	}
	return h.met[subject]
}

func newHistory() history {
	return history{effects: map[string]bool{}, met: map[string]map[string]bool{}, server: map[string]string{}}
}

func (h *history) add(a *action, tookEffect bool, subjects []string) {
	h.effects[a.name()] = h.effects[a.name()] || tookEffect
	for _, s := range subjects {
		for _, name := range []string{s, h.server[s]} {
			if name != "" && tookEffect && !a.isRepair() && !a.isStatus() {
				h.of(name)[a.name()] = true
			}
		}
	}
}

// pairs returns the pairs of actions that have taken effect on the same server or volume, each in alphabetical order.
func (h *history) pairs() (all [][2]string) {
	for _, actions := range h.met {
		names := slices.Sorted(maps.Keys(actions))
		for i, a := range names {
			for _, b := range names[i+1:] {
				all = append(all, [2]string{a, b})
			}
		}
	}
	return all
}
