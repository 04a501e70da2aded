// Package recent provides a size-limited map that evicts entries that have not been used recently.
//
// A Map never holds more than its limit, and it keeps entries that are read often. It is safe for
// concurrent use.
package recent

import "sync"

// Map is a map of bounded size. It keeps two generations: when the young one is full it becomes the old one, and what nobody
// asked for since is dropped with the next turn.
type Map[K comparable, V any] struct {
	mu         sync.Mutex
	max        int // of each generation
	young, old map[K]V
}

// New makes a Map that holds limit entries at most.
func New[K comparable, V any](limit int) *Map[K, V] {
	return &Map[K, V]{max: max(1, limit/2), young: map[K]V{}}
}

// Get finds a value.
func (m *Map[K, V]) Get(k K) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, ok := m.young[k]; ok {
		return v, true
	}
	v, ok := m.old[k]
	if ok {
		m.add(k, v)
	}
	return v, ok
}

// Put sets a value.
func (m *Map[K, V]) Put(k K, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(k, v)
}

// Drop forgets a value.
func (m *Map[K, V]) Drop(k K) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.young, k)
	delete(m.old, k)
}

// Len is how many entries it holds.
func (m *Map[K, V]) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(m.young)
	for k := range m.old {
		if _, ok := m.young[k]; !ok {
			n++
		}
	}
	return n
}

func (m *Map[K, V]) add(k K, v V) {
	if _, ok := m.young[k]; !ok && len(m.young) >= m.max {
		m.old, m.young = m.young, make(map[K]V)
	}
	m.young[k] = v
}
