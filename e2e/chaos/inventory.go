package chaos

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
)

// knownServer is a server that clients know about.
type knownServer struct {
	key, id string
	volume  thing       // one that was attached; zero: none
	busy    atomic.Bool // a client has a snapshot of it, or the nemesis has reserved it
}

// inventory holds the servers and volumes that clients have created and not asked to delete. It is
// safe for concurrent use.
type inventory struct {
	mu       sync.Mutex
	servers  []*knownServer
	volumes  []thing
	reserved int // servers that are hidden
}

func (c *inventory) add(s *knownServer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servers = append(c.servers, s)
}

func (c *inventory) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.servers) + c.reserved
}

// all gives the servers.
func (c *inventory) all() []*knownServer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.servers)
}

// any gives one of the servers; nil: there is none.
func (c *inventory) any(dice *rand.Rand) *knownServer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.servers) == 0 {
		return nil
	}
	return c.servers[dice.IntN(len(c.servers))]
}

// leave takes one of the servers out, which is about to be deleted; nil: there is none, or another client was faster.
func (c *inventory) leave(dice *rand.Rand) *knownServer {
	s := c.any(dice)
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.servers, s)
	if i < 0 {
		return nil
	}
	c.servers = slices.Delete(c.servers, i, i+1)
	return s
}

// reserve hides a server from the clients until release. It returns nil if the server is unknown or busy.
func (c *inventory) reserve(id string) *knownServer {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range c.servers {
		if s.id == id && s.busy.CompareAndSwap(false, true) {
			c.servers = slices.Delete(c.servers, i, i+1)
			c.reserved++
			return s
		}
	}
	return nil
}

func (c *inventory) release(s *knownServer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.busy.Store(false)
	c.servers = append(c.servers, s)
	c.reserved--
}

func (c *inventory) addVolume(v thing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.volumes = append(c.volumes, v)
}

// takeVolume takes one of the volumes out; false: there is none.
func (c *inventory) takeVolume(dice *rand.Rand) (thing, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.volumes) == 0 {
		return thing{}, false
	}
	i := dice.IntN(len(c.volumes))
	v := c.volumes[i]
	c.volumes = slices.Delete(c.volumes, i, i+1)
	return v, true
}

// attach notes which volume a server has, unless it has one.
func (c *inventory) attach(s *knownServer, v thing) (ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.volume.ID != "" {
		return false
	}
	s.volume = v
	return true
}

// detach notes that a server has no volume any more, and gives the one that it had; false: it had none.
func (c *inventory) detach(s *knownServer) (v thing, had bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, s.volume = s.volume, thing{}
	return v, v.ID != ""
}
