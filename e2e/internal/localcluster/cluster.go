// Package localcluster runs a cluster of kilonova processes with the simulated driver on this
// machine's loopback addresses. The benchmarks, the crash tests and Tempest share it.
//
// It needs no root. Each cluster reserves its own addresses, so several can run at once. The
// processes die with the process that started them.
//
// A Node's methods are safe for concurrent use. New, Form, Grow and Close are called from one
// goroutine.
package localcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/loopback"
)

const (
	// Size is the number of nodes in a new cluster.
	Size = 3

	maxNodes = 254

	// readyTimeout is long enough for a machine that runs other suites, too.
	readyTimeout = 3 * time.Minute
	pollInterval = 20 * time.Millisecond
)

var joinToken = regexp.MustCompile(`\bkn1\S+`)

// Options describe a cluster.
type Options struct {
	Binary   string   // the kilonova program
	Dir      string   // holds each node's data directory and log; the caller removes it
	Name     string   // the nodes are called Name1, Name2 and so on
	Loopback string   // the first three octets of the nodes' addresses; empty reserves a free subnet
	Flags    []string // more flags for "node init" and "node join"
}

// Cluster is a set of nodes. They do not run before Form.
type Cluster struct {
	Nodes []*Node

	options Options
	subnet  *loopback.Subnet // nil if the caller chose the addresses
}

// New gives the nodes their addresses and directories.
func New(o Options) (*Cluster, error) {
	c := &Cluster{}
	if o.Loopback == "" {
		subnet, err := loopback.Reserve()
		if err != nil {
			return nil, err
		}
		c.subnet, o.Loopback = subnet, subnet.Prefix()
	}
	c.options = o
	for range Size {
		if _, err := c.addNode(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

func (c *Cluster) addNode() (*Node, error) {
	number := len(c.Nodes) + 1
	if number > maxNodes {
		return nil, fmt.Errorf("a cluster on one loopback subnet has at most %d nodes", maxNodes)
	}
	o, suffix := c.options, strconv.Itoa(number)
	n := &Node{Name: o.Name + suffix, Addr: o.Loopback + "." + suffix, Dir: filepath.Join(o.Dir, o.Name+suffix)}
	n.binary, n.flags = o.Binary, o.Flags
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

// Grow starts one more node, which joins the formed cluster. It does not wait for the join.
func (c *Cluster) Grow(ctx context.Context, flags ...string) (*Node, error) {
	n, err := c.addNode()
	if err != nil {
		return nil, err
	}
	return n, c.join(ctx, n, flags...)
}

func (c *Cluster) join(ctx context.Context, n *Node, flags ...string) error {
	out, err := c.admin(ctx, "token", "create")
	if err != nil {
		return err
	}
	_, err = n.Start(append([]string{"join", c.Nodes[0].Addr, "--token", joinToken.FindString(out)}, flags...)...)
	return err
}

// Form bootstraps the cluster on the first node, joins the others, and waits until all accept
// servers.
func (c *Cluster) Form(ctx context.Context) error {
	first := c.Nodes[0]
	if _, err := first.Start("init"); err != nil {
		return err
	}
	if err := c.waitEnabled(ctx, 1); err != nil {
		return err
	}
	for _, n := range c.Nodes[1:] {
		if err := c.join(ctx, n); err != nil {
			return err
		}
	}
	return c.waitEnabled(ctx, Size)
}

// CloudsFile returns the path of the administrator's clouds.yaml.
func (c *Cluster) CloudsFile() string { return filepath.Join(c.Nodes[0].Dir, "clouds.yaml") }

// admin runs "kilonova node ..." against the first node.
func (c *Cluster) admin(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, c.options.Binary, append(append([]string{"node"}, args...), "--data-dir", c.Nodes[0].Dir)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("kilonova node %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

func (c *Cluster) waitEnabled(ctx context.Context, want int) error {
	return Poll(ctx, func() error {
		out, err := c.admin(ctx, "list")
		if got := strings.Count(out, " enabled "); err == nil && got < want {
			return fmt.Errorf("%d of %d nodes accept servers", got, want)
		}
		return err
	}, c.Nodes...)
}

// Poll calls try until it succeeds. It returns try's last error after a timeout, or as soon as the
// process of one of the watched nodes has exited.
func Poll(ctx context.Context, try func() error, watched ...*Node) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		for _, n := range watched {
			if p := n.Process(); p != nil && p.Exited() {
				return fmt.Errorf("%s exited: %w", n.Name, errors.Join(p.Wait(), err))
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(pollInterval):
		}
	}
}

// WithLogs adds the last lines of every node's log to an error.
func (c *Cluster) WithLogs(err error) error {
	const lines = 10
	for _, n := range c.Nodes {
		if tail := n.LogTail(lines); tail != "" {
			err = fmt.Errorf("%w\nthe log of %s ends with:\n%s", err, n.Name, tail)
		}
	}
	return err
}

// Close stops the nodes that still run, and releases the addresses.
func (c *Cluster) Close() error {
	var errs []error
	for _, n := range c.Nodes[min(Size, len(c.Nodes)):] {
		if p := n.Process(); p != nil {
			_ = p.Kill() // Stopping hundreds of nodes in good order would take minutes.
		}
	}
	for _, n := range c.Nodes {
		errs = append(errs, n.Stop())
	}
	if c.subnet != nil {
		c.subnet.Release()
	}
	return errors.Join(errs...)
}
