package cloud

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/virt/volume"
)

const (
	// readyTimeout bounds the wait for a node to answer its API after its daemon was started.
	readyTimeout = 10 * time.Minute
	readyPoll    = 100 * time.Millisecond
	// ProviderNetwork is the label by which every node offers its bridge to the guest network.
	ProviderNetwork = "lan"

	driverLibvirt = "libvirt"
)

// Options say what to bring up.
type Options struct {
	Binary  string // path of the kilonova program
	Nodes   int
	Driver  string   // of the hypervisors, "libvirt" or "sim"; "": libvirt. Hosts of a simulated one have no libvirtd
	Flags   []string // more flags for "node init", "join" and "run"
	DiskMiB int      // size of each host's disk; 0: the lab's default
	Outside bool     // the lab has an upstream router and a DNS server; see lab.Outside

	// DataLink gives each host a second link, and its node a --data-address there.
	DataLink bool

	// InitFlags are more flags for "node init" alone.
	InitFlags []string

	// Env, if set, gives more of the environment ("K=V") of a node's daemon.
	Env func(node string) []string

	// Prepare, if set, is called when the hosts are there and no daemon runs yet.
	Prepare func(ctx context.Context, c *Cloud) error

	// Step, if set, is called with each long step and must call it once: it may show what goes on.
	Step func(what string, do func() error) error
}

// Cloud is a running cluster.
type Cloud struct {
	Lab   *lab.Lab
	Nodes []*Node

	opts    Options
	clouds  string // clouds.yaml for clients on the machine
	apart   string // begins the names of its files; "" for the cluster that the lab was made for
	clients *clients
}

// joinToken is what "node token create" prints somewhere in its output.
var joinToken = regexp.MustCompile(`\bkn1\S+`)

// Up makes hosts and a cluster on them. On error it has removed everything again.
func Up(ctx context.Context, opts Options) (_ *Cloud, err error) {
	if opts.Step == nil {
		opts.Step = func(_ string, do func() error) error { return do() }
	}
	if opts.Driver == "" {
		opts.Driver = driverLibvirt
	}
	if opts.Binary, err = filepath.Abs(opts.Binary); err != nil {
		return nil, fmt.Errorf("find kilonova: %w", err)
	}
	if _, err := os.Stat(opts.Binary); err != nil {
		return nil, fmt.Errorf("find kilonova: %w", err)
	}
	c := &Cloud{opts: opts}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	for _, s := range []struct {
		what string
		do   func(context.Context) error
	}{
		{c.hostsStep(), c.makeHosts},
		{"node1: kilonova node init", c.initFirst},
		{"the other nodes: kilonova node join", c.joinOthers},
		{"waiting for every node to connect to libvirt and accept servers", c.WaitEnabled},
	} {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := opts.Step(s.what, func() error { return s.do(ctx) }); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *Cloud) hostsStep() string {
	if c.opts.Driver == driverLibvirt {
		return fmt.Sprintf("creating %d hosts, each with its own libvirtd", c.opts.Nodes)
	}
	return fmt.Sprintf("creating %d hosts", c.opts.Nodes)
}

func (c *Cloud) makeHosts(ctx context.Context) error {
	l, err := lab.New()
	if err != nil {
		return err
	}
	c.Lab = l
	if c.opts.Outside {
		if _, err := l.StartOutside(); err != nil {
			return err
		}
	}
	for range c.opts.Nodes {
		if _, err := c.AddNode(ctx); err != nil {
			return err
		}
	}
	if c.opts.Prepare != nil {
		return c.opts.Prepare(ctx, c)
	}
	return nil
}

func (c *Cloud) initFirst(ctx context.Context) error {
	first := c.Nodes[0]
	if err := c.allowLocalSharedDir(); err != nil {
		return err
	}
	if err := first.start(first.initArgs()); err != nil {
		return err
	}
	if err := first.waitForClouds(ctx); err != nil {
		return err
	}
	if err := c.export(first); err != nil {
		return err
	}
	if err := first.WaitReady(ctx); err != nil || c.opts.Driver != driverLibvirt {
		return err
	}
	return c.clearGuestOverhead(ctx, first)
}

// allowLocalSharedDir lets the hosts share a directory of this machine. One that only the hosts have is left alone.
func (c *Cloud) allowLocalSharedDir() error {
	i := slices.Index(c.opts.Flags, "--shared-dir")
	if i < 0 || c.opts.Driver != driverLibvirt {
		return nil
	}
	if err := os.WriteFile(filepath.Join(c.opts.Flags[i+1], volume.LocalFile), nil, 0o600); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// clearGuestOverhead makes a cluster on a large test machine count memory as one on a small machine does.
func (c *Cloud) clearGuestOverhead(ctx context.Context, via *Node) error {
	const path = "/cluster/v1/settings"
	var body struct {
		Settings struct {
			MiB int64 `json:"guest_overhead_mib"`
		} `json:"settings"`
	}
	if err := c.Get(ctx, via, path, &body); err != nil || body.Settings.MiB == 0 {
		return err
	}
	body.Settings.MiB = 0
	return c.Do(ctx, via, Request{Method: http.MethodPut, Path: path, Body: body}, nil, http.StatusOK)
}

// joinOthers lets all others join at once, each with a token of its own, as a hasty operator would.
func (c *Cloud) joinOthers(ctx context.Context) error {
	var joins sync.WaitGroup
	errs := make([]error, len(c.Nodes))
	for i, n := range c.Nodes[1:] {
		joins.Go(func() { errs[i] = c.Join(ctx, n) })
	}
	joins.Wait()
	return errors.Join(errs...)
}

// Join lets a node whose host is on and whose libvirtd runs join the cluster, and waits until it answers.
func (c *Cloud) Join(ctx context.Context, n *Node) error {
	token, err := c.Token(ctx)
	if err != nil {
		return err
	}
	if err := n.StartJoin(c.Nodes[0], token); err != nil {
		return err
	}
	return n.WaitReady(ctx)
}

// AddNode makes one more host, with a libvirtd where the hypervisors are libvirt's. It is not part of the cluster until
// Join.
func (c *Cloud) AddNode(ctx context.Context) (*Node, error) {
	n, err := c.AddHost(lab.HostOptions{DiskMiB: c.opts.DiskMiB})
	if err != nil || c.opts.Driver != driverLibvirt {
		return n, err
	}
	return n, n.StartLibvirt(ctx)
}

// AddHost makes one more host of its own kind, on which nothing runs.
func (c *Cloud) AddHost(opts lab.HostOptions) (*Node, error) {
	opts.DataLink = opts.DataLink || c.opts.DataLink
	h, err := c.Lab.AddHost(opts)
	if err != nil {
		return nil, err
	}
	n := &Node{Host: h, cloud: c}
	if c.opts.Env != nil {
		n.Env = c.opts.Env(h.Name)
	}
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

// Apart gives the clients for another cluster in the same lab, of which first is the first node: it is enrolled, and so is no node of this one any more.
// Closing it ends the clients alone.
func (c *Cloud) Apart(first *Node) (*Cloud, error) {
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *Node) bool { return n == first })
	other := &Cloud{Lab: c.Lab, Nodes: []*Node{first}, opts: c.opts, apart: first.Name() + "-"}
	first.cloud = other
	return other, other.export(first)
}

// Token makes a join token on the first node. flags are more flags of "node token create".
func (c *Cloud) Token(ctx context.Context, flags ...string) (string, error) {
	out, err := c.Nodes[0].Kilonova(ctx, append([]string{"node", "token", "create"}, flags...)...)
	if err != nil {
		return "", err
	}
	token := joinToken.FindString(out)
	if token == "" {
		return "", errors.New("make join token: there is none in the output of kilonova node token create")
	}
	return token, nil
}

// CloudsFile is a clouds.yaml that works on the machine, outside the hosts.
func (c *Cloud) CloudsFile() string { return c.clouds }

// Close removes the cluster and its hosts. It may be called more than once.
func (c *Cloud) Close() error {
	if c.clients != nil {
		c.clients.close()
	}
	if c.Lab == nil || c.apart != "" {
		return nil
	}
	return c.Lab.Close()
}
