package admission

import (
	"context"
	"errors"
	"time"
)

// Class is a kind of request. Each has its own slots, so that none keeps another out.
type Class int

// The classes of requests.
const (
	Read  Class = iota // asks the cluster for what holds now
	Write              // changes something: is proposed to the leader
	Local              // reads what this node has, without asking anybody
	Login              // has a password hashed, maybe
	Bytes              // sends or takes the bytes of an image or a disk, for as long as that takes
	Probe              // health and metrics
	Slow               // waits for a guest, another host or an outside service, or for turns of the class CPU
	CPU                // one step of a request that only computes
	classes

	// tunable is the number of classes whose limits New takes. It is part of the released API.
	tunable = Slow
)

// slowLimits are the limits of the class Slow. Its times say nothing about the node's load.
var slowLimits = Limits{Least: 96, Most: 96, Waiting: 512, Reserve: 16}

// cpuLimits give such steps one core. A lane waits for one step of each other lane, so a long queue
// is no overload for it.
var cpuLimits = Limits{Least: 1, Most: 1, Waiting: 256, patience: 20 * time.Second}

// String is the class's name, as metrics have it.
func (c Class) String() string {
	return [...]string{"read", "write", "local", "login", "bytes", "probe", "slow", "cpu"}[c]
}

// Limits are what a class may take of a node.
type Limits struct {
	Least, Most int           // slots; there are Most to begin with
	Target      time.Duration // that most requests should take; 0: any, and there are always Most slots
	Waiting     int           // how many may wait in all; half of them in one lane
	Reserve     int           // slots for administrators alone

	patience time.Duration // how long a request may wait; 0: that depends on the load
}

// Defaults are the limits of a node. A write takes as long as an entry of the log takes to be agreed upon, which hundreds share;
// what reads take is mostly processor time.
func Defaults() [tunable]Limits {
	return [tunable]Limits{
		Read:  {Least: 16, Most: 96, Target: 500 * time.Millisecond, Waiting: 1024, Reserve: 16},
		Write: {Least: 16, Most: 96, Target: 500 * time.Millisecond, Waiting: 1024, Reserve: 16},
		Local: {Least: 16, Most: 64, Target: 500 * time.Millisecond, Waiting: 512, Reserve: 8},
		Login: {Least: 64, Most: 64, Waiting: 256},
		Bytes: {Least: 64, Most: 64, Waiting: 64, Reserve: 8},
		Probe: {Least: 16, Most: 16, Waiting: 64},
	}
}

// Client identifies who requests a slot.
type Client struct {
	Lane       string // whom it shares its turns with
	Privileged bool   // an administrator
}

// Why somebody is sent away. Nothing of the request was done in either case.
var (
	ErrLane = errors.New("too many requests from this project or address are waiting")
	ErrFull = errors.New("more requests are waiting than this node can serve soon")
)

// Control has the slots of all classes.
type Control struct{ pools [classes]*pool }

// New makes a Control with these limits.
func New(limits [tunable]Limits) *Control {
	c := &Control{}
	for i, l := range append(limits[:], slowLimits, cpuLimits) {
		c.pools[i] = newPool(l)
	}
	return c
}

// Enter gives a slot, maybe after a while. ErrLane and ErrFull say that it is better to come again later; otherwise the error is that
// of ctx. The slot has to be left.
func (c *Control) Enter(ctx context.Context, class Class, who Client) (*Slot, error) {
	s := &Slot{pool: c.pools[class], who: who}
	return s, s.Return(ctx)
}

// Stats is what is seen of a class. The counters only grow.
type Stats struct {
	Class    Class
	Seats    int           // that there are now
	Taken    int           // of them, and of the reserve
	Waiting  int           // requests
	Admitted uint64        // requests that were given a slot
	Waited   time.Duration // all that they waited
	Lanes    uint64        // requests that were sent away with ErrLane
	Full     uint64        // requests that were sent away with ErrFull
	GivenUp  uint64        // requests whose client went away while they waited
}

// Stats tells about each class.
func (c *Control) Stats() []Stats {
	all := make([]Stats, 0, classes)
	for i, h := range c.pools {
		s := h.stats()
		s.Class = Class(i)
		all = append(all, s)
	}
	return all
}
