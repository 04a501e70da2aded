package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/virt"
)

// clientTimeout is how long a console's client may hold up the guest's log before it is dropped.
const clientTimeout = 5 * time.Second

var terminalPattern = lazyregexp.New(`^/dev/pts/[0-9]+$`)

// pvConsoles gives each PVH guest the log and the socket that QEMU gives an HVM guest. xenconsoled
// offers only a terminal, and buffers 1 MiB of output while nobody reads it.
type pvConsoles struct {
	mu      sync.Mutex
	current map[cluster.InstanceID]*pvConsole
	closed  bool
	wg      sync.WaitGroup
}

type pvConsole struct {
	domain int32 // Xen's ID, which changes with each boot
	stop   context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	client net.Conn
}

func (c *pvConsoles) close() {
	c.mu.Lock()
	c.closed = true
	for _, one := range c.current {
		one.stop()
	}
	c.mu.Unlock()
	c.wg.Wait()
}

// followConsole relays the console of a running domain, unless that is being done. After a failure,
// the next listing of the domains tries again.
func (x *xenDriver) followConsole(dom rpc.Domain) {
	c, id := &x.consoles, instanceID(dom.UUID)
	c.mu.Lock()
	defer c.mu.Unlock()
	former := c.current[id]
	if c.closed || former != nil && former.domain == dom.ID {
		return
	}
	ctx, stop := context.WithCancel(x.base.lifetime)
	console := &pvConsole{domain: dom.ID, stop: stop, done: make(chan struct{})}
	if c.current == nil {
		c.current = map[cluster.InstanceID]*pvConsole{}
	}
	c.current[id] = console
	c.wg.Go(func() {
		defer close(console.done)
		defer stop()
		if former != nil { // It still owns the socket.
			former.stop()
			<-former.done
		}
		at, _ := x.base.store.at(id)
		if err := console.run(ctx, at); err != nil && ctx.Err() == nil {
			x.base.log.Info("failed to read guest console, will retry while the guest runs", "instance", id, "err", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.current[id] == console {
			delete(c.current, id)
		}
	})
}

// openTerminal reads the terminal's name before and after opening it. If the domain had ended in
// between, the name could belong to another guest.
func openTerminal(ctx context.Context, domain int32) (*os.File, error) {
	key := fmt.Sprintf("/local/domain/%d/console/tty", domain)
	name, err := xenTool(ctx, "xenstore-read", key)
	if err != nil {
		return nil, err
	}
	if !terminalPattern.MatchString(name) {
		return nil, fmt.Errorf("%.64q is not a terminal", name)
	}
	terminal, err := os.OpenFile(name, os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	if again, err := xenTool(ctx, "xenstore-read", key); again != name {
		return nil, errors.Join(errors.New("the domain has ended"), err, terminal.Close())
	}
	return terminal, nil
}

// run returns when the domain or ctx has ended.
func (c *pvConsole) run(ctx context.Context, at place) error {
	terminal, err := openTerminal(ctx, c.domain)
	if err != nil {
		return err
	}
	defer terminal.Close()
	defer context.AfterFunc(ctx, func() { _ = terminal.Close() })()
	log, err := os.OpenFile(at.console(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	_ = os.Remove(at.serial()) // Listen reports what is wrong.
	listener, err := net.Listen("unix", at.serial())
	if err != nil {
		return err
	}
	var serving sync.WaitGroup
	serving.Go(func() { c.serve(ctx, listener, terminal) })
	defer func() {
		c.stop()
		_, _ = listener.Close(), terminal.Close()
		serving.Wait()
	}()
	if err := os.Chmod(at.serial(), 0o600); err != nil {
		return err
	}
	for buffer := make([]byte, 4096); ; {
		n, err := terminal.Read(buffer)
		if err != nil {
			return nil
		}
		_, _ = log.Write(buffer[:n]) // A full disk must not stop the console.
		c.send(buffer[:n])
	}
}

// serve passes input to the guest, from one client at a time.
func (c *pvConsole) serve(ctx context.Context, listener net.Listener, terminal io.Writer) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		c.mu.Lock()
		c.client = client
		c.mu.Unlock()
		release := context.AfterFunc(ctx, func() { _ = client.Close() })
		_, _ = io.Copy(terminal, client)
		release()
		client.Close()
	}
}

func (c *pvConsole) send(output []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.client == nil {
		return
	}
	_ = c.client.SetWriteDeadline(time.Now().Add(clientTimeout))
	if _, err := c.client.Write(output); err != nil {
		c.client.Close()
		c.client = nil
	}
}

// Dial implements virt.Inside.
func (x *xenDriver) Dial(ctx context.Context, id cluster.InstanceID, kind virt.ConsoleKind) (net.Conn, error) {
	f, err := x.base.fit(ctx, id)
	at, _ := x.base.store.at(id)
	path := at.serial()
	switch {
	case err != nil:
	case !f.on:
		err = virt.ErrNotRunning
	case kind == virt.ConsoleVNC && !f.live.paravirtual():
		path = at.vnc()
	case kind != virt.ConsoleSerial:
		err = fmt.Errorf("%w: the guest has no console of this type", virt.ErrUnsupported)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s console of %s: %w", kind, id, err)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("connect to %s console of %s: %w: %w", kind, id, virt.ErrUnavailable, err)
	}
	return conn, nil
}
