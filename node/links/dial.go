package links

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/resume"
)

const (
	headStart = 300 * time.Millisecond // of the first link in a dial
	moveRetry = 200 * time.Millisecond
)

// Target says what to dial.
type Target struct {
	Node    cluster.NodeID // "": any member, and only at Address
	Address string         // host and port on the management link
	Proto   string
	Prefer  Link
}

// attempt is the result of a dial on one link.
type attempt struct {
	link    Link
	carrier Carrier
	hello   hello
	err     error
}

// Dial opens a connection, which uses the preferred link whenever that works.
func (n *Network) Dial(ctx context.Context, to Target) (net.Conn, error) {
	var a attempt
	if data := n.addresses(to.Node)[Data]; data != "" {
		a = n.race(ctx, to, [2]string{to.Address, data})
	} else {
		a = n.open(ctx, to, Management, to.Address)
	}
	if a.err != nil {
		return nil, a.err
	}
	if a.carrier.Proto != Proto {
		return a.carrier.Conn, nil
	}
	c := &Conn{Conn: resume.New(a.carrier), Node: a.carrier.Node, peer: n.watch(a.carrier.Node)}
	n.start(func() {
		defer n.unwatch(c.peer)
		n.steer(c, a, to.Prefer)
		n.await(c)
	})
	return c, nil
}

func (n *Network) open(ctx context.Context, to Target, over Link, address string) attempt {
	a := attempt{link: over, hello: hello{Purpose: forOpen}}
	rand.Read(a.hello.ID[:])
	copy(a.hello.Proto[:], to.Proto)
	a.carrier, a.err = n.dial(ctx, over, address, to.Node, Proto, to.Proto)
	if a.err == nil && a.carrier.Proto == Proto {
		a.err = greet(ctx, a.carrier, a.hello)
	}
	return a
}

// race dials the better link, and also the other one if that fails or takes long.
func (n *Network) race(ctx context.Context, to Target, addresses [2]string) attempt {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	health := n.healthOf(to.Node)
	first := health.choose(to.Prefer, to.Prefer)
	results, pending := make(chan attempt, 2), 0
	try := func(over Link) {
		pending++
		go func() { results <- n.open(ctx, to, over, addresses[over]) }()
	}
	defer func() {
		for cancel(); pending > 0; pending-- {
			if loser := <-results; loser.err == nil {
				loser.carrier.Close()
			}
		}
	}()
	try(first)
	var refusal, last error
	for second := time.After(headStart); pending > 0; {
		select {
		case <-second:
		case a := <-results:
			pending--
			// Callers learn from a refusal that the daemon has exited, so a dead link must not delay it.
			refused := errors.Is(a.err, syscall.ECONNREFUSED)
			if a.err == nil || refused && health[a.link.other()].state == silent {
				return a
			}
			if last = a.err; refused {
				refusal = a.err
			}
		}
		if second != nil {
			second = nil
			try(first.other())
		}
	}
	return attempt{err: cmp.Or(refusal, last)}
}

// steer keeps a connection on the best link until it ends or the Network closes. It also
// replaces a carrier that has sat out a cut of both links, because TCP may not retry for a minute.
func (n *Network) steer(c *Conn, opened attempt, prefer Link) {
	for on, returns := opened.link, n.healthOf(c.Node)[opened.link].returns; n.ctx.Err() == nil; {
		health, unchanged := c.peer.latest()
		var retry <-chan time.Time
		if to := health.choose(prefer, on); to != on || health[on].state.works() && health[on].returns != returns {
			switch carrier, err := n.connect(unchanged, c.Node, to, hello{Purpose: forMove, ID: opened.hello.ID}); {
			case err == nil:
				c.Move(carrier)
				on, returns = to, health[to].returns
			case errors.Is(err, errUnknown):
				c.Reset()
			default:
				retry = time.After(moveRetry)
			}
		}
		select {
		case <-retry:
		case <-unchanged.Done():
		case <-c.Done():
			return
		}
	}
}

var errNoDataAddress = errors.New("the node has no data address")

// connect opens a carrier for a move or for probes.
func (n *Network) connect(ctx context.Context, node cluster.NodeID, over Link, h hello) (Carrier, error) {
	address := n.addresses(node)[over]
	if address == "" {
		return Carrier{}, errNoDataAddress
	}
	c, err := n.dial(ctx, over, address, node, Proto)
	if err != nil {
		return c, err
	}
	return c, greet(ctx, c, h)
}
