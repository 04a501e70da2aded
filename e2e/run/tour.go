package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

const (
	serverName    = "hello" // it has the floating IP
	secondName    = "db"
	keyName       = "demo"
	loginTimeout  = 2 * time.Minute
	activeTimeout = 5 * time.Minute // on a machine that does much else
	bootTimeout   = 5 * time.Minute
	pollEvery     = time.Second
	consoleLines  = 25

	ready    = "KILONOVA-GUEST READY"
	exitHint = "Ctrl-C removes everything."
)

// tour is one run: it makes a cluster, boots two guests behind a router, and stays up.
type tour struct {
	nodes    int
	binary   string
	ceph     bool
	progress *progress

	cloud *cloud.Cloud
	via   *cloud.Node // a node that does not lead, where there is one
	home  *cloud.Node // the node that runs the first server

	floatingIP string
}

// run does the whole tour. Whatever happens, it removes what it made.
func (t *tour) run(ctx context.Context) (err error) {
	var small guest.Small
	err = t.progress.step("removing leftovers and preparing the guest image", func() error {
		if err := lab.Sweep(); err != nil {
			return err
		}
		var err error
		small, err = guest.BuildSSH(ctx, lab.CacheDir(), nil)
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		if t.cloud == nil {
			return
		}
		err = errors.Join(err, t.progress.step("removing all hosts, guests and networks", t.cloud.Close))
	}()
	kernel, err := guest.LibguestfsEnv(lab.CacheDir()) // to read files from backups; this machine may have none in /boot
	if err != nil {
		return err
	}
	t.cloud, err = cloud.Up(ctx, cloud.Options{Binary: t.binary, Nodes: t.nodes, Step: t.progress.step, Env: func(string) []string { return kernel }})
	if err != nil {
		return interrupted(ctx, err)
	}
	if err := t.runSteps(ctx, small); err != nil {
		return interrupted(ctx, err)
	}
	env, err := t.writeEnv()
	if err != nil {
		return err
	}
	defer os.Remove(env)
	t.printNext(env)
	<-ctx.Done()
	t.progress.say("")
	return nil
}

// interrupted calls what a Ctrl-C brought about by its name.
func interrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// runSteps runs the steps of the tour.
func (t *tour) runSteps(ctx context.Context, small guest.Small) error {
	if err := t.progress.step("waiting for the Raft voters", func() error { return t.cloud.WaitVoters(ctx, votersOf(t.nodes)) }); err != nil {
		return err
	}
	if err := t.showMembers(ctx); err != nil {
		return err
	}
	if err := t.createResources(ctx, small); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{
		t.addBackupTarget, t.createKeyPair, t.createNetworks, t.createServers, t.addFloatingIP, t.showConsole, t.showServers, t.logIn,
		t.showCeph,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// votersOf is how many of so many nodes vote: five or three, and one where there are fewer.
func votersOf(nodes int) int {
	switch {
	case nodes >= 5:
		return 5
	case nodes >= 3:
		return 3
	}
	return 1
}

// showMembers lists the nodes and chooses one that does not lead.
func (t *tour) showMembers(ctx context.Context) error {
	leader, err := t.cloud.Leader(ctx)
	if err != nil {
		return err
	}
	if t.via, err = t.cloud.Follower(ctx); err != nil {
		t.via = leader // A cluster of one.
	}
	members, err := t.cloud.Members(ctx, t.via)
	if err != nil {
		return err
	}
	for _, m := range members {
		t.progress.quote(fmt.Sprintf("%-8s %-14s %-5s %-10s %s", m.Name, m.Address, m.State, m.Raft, m.Status))
	}
	return nil
}

// createResources creates an image and a flavor.
func (t *tour) createResources(ctx context.Context, small guest.Small) error {
	return t.openstackAll(ctx, [][]string{
		{"image", "create", "--public", "--disk-format", "qcow2", "--container-format", "bare", "--file", small.DiskQcow2, "tiny"},
		{"flavor", "create", "--ram", "128", "--vcpus", "1", "--disk", "1", "tiny"},
	})
}

// addBackupTarget adds a directory that all hosts see, as they would a mount of a file server.
func (t *tour) addBackupTarget(ctx context.Context) error {
	dir := filepath.Join(t.cloud.Lab.Dir(), "backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return t.progress.step("kilonova backup target add demo --dir "+dir, func() error {
		_, err := t.via.Kilonova(ctx, "backup", "target", "add", "demo", "--dir", dir)
		return err
	})
}

// whom says which node is asked for the server.
func (t *tour) whom() string {
	if t.nodes == 1 {
		return t.via.Name() + " is the only node: sending the request to it"
	}
	return t.via.Name() + " is a follower: sending the request to it"
}

// createServers creates both servers through the chosen node, on two hosts if there are two, and
// shows their states until they are active. The first is on the node that the README's tour drains.
func (t *tour) createServers(ctx context.Context) error {
	t.progress.say("%s", t.whom())
	t.home = t.cloud.Nodes[min(1, t.nodes-1)]
	create := func(name string, host *cloud.Node) []string {
		return []string{"--os-compute-api-version", "2.74", "server", "create", "--image", "tiny", "--flavor", "tiny",
			"--network", "private", "--key-name", keyName, "--host", host.Name(), name}
	}
	if err := t.openstackAll(ctx, [][]string{create(serverName, t.home), create(secondName, t.cloud.Nodes[0])}); err != nil {
		return err
	}
	for _, name := range []string{serverName, secondName} {
		if err := t.progress.step("waiting for "+name+" to become ACTIVE", func() error { return t.waitStatus(ctx, name, "ACTIVE") }); err != nil {
			return err
		}
	}
	return nil
}

// showServers prints each server's addresses and host.
func (t *tour) showServers(ctx context.Context) error {
	out, err := t.openstack(ctx, "server", "list", "-c", "Name", "-c", "Status", "-c", "Networks", "-c", "Host")
	if err == nil {
		t.progress.quote(out)
	}
	return err
}

// waitStatus polls a server until it has the wanted status.
func (t *tour) waitStatus(ctx context.Context, name, want string) error {
	return t.waitStatusOf(ctx, "server", name, want)
}

// waitStatusOf polls a server or a volume until it has the wanted status.
func (t *tour) waitStatusOf(ctx context.Context, kind, name, want string) error {
	ctx, cancel := context.WithTimeout(ctx, activeTimeout)
	defer cancel()
	for last := ""; ; {
		out, err := t.cloud.OpenStack(ctx, t.via, kind, "show", name, "-f", "value", "-c", "status")
		if err != nil {
			return err
		}
		status := strings.TrimSpace(out)
		if status != last {
			t.progress.say("    %s", status)
			last = status
		}
		switch status {
		case want:
			return nil
		case "ERROR":
			why, err := t.cloud.OpenStack(ctx, t.via, "server", "show", name, "-f", "value", "-c", "fault")
			return errors.Join(fmt.Errorf("server %s is in ERROR: %s", name, strings.TrimSpace(why)), err)
		}
		if err := pause(ctx, pollEvery); err != nil {
			return fmt.Errorf("wait for %s %s to become %s: %w (it is %s)", kind, name, want, err, status)
		}
	}
}

// showConsole waits until both guests say that they are ready, and prints the end of the first
// one's boot.
func (t *tour) showConsole(ctx context.Context) error {
	console, err := t.waitBoot(ctx, serverName)
	if err != nil {
		return err
	}
	t.progress.say("guest console (openstack console log show %s), last %d lines of the boot:", serverName, consoleLines)
	t.progress.quote(untilReady(console))
	_, err = t.waitBoot(ctx, secondName)
	return err
}

// waitBoot waits until a guest says that it is ready, and returns its console log.
func (t *tour) waitBoot(ctx context.Context, name string) (console string, err error) {
	err = t.progress.step("waiting for "+name+" to boot", func() error {
		ctx, cancel := context.WithTimeout(ctx, bootTimeout)
		defer cancel()
		for {
			console, err = t.cloud.OpenStack(ctx, t.via, "console", "log", "show", name)
			if err != nil || isReady(console) {
				return err
			}
			if err := pause(ctx, pollEvery); err != nil {
				return fmt.Errorf("wait for %s: %w; its console:\n%s", name, err, console)
			}
		}
	})
	return console, err
}

// isReady tells whether the guest has said that it is ready, to the end of the line: another one follows.
func isReady(console string) bool {
	_, rest, _ := strings.Cut(console, ready)
	return strings.Contains(strings.TrimSpace(rest), "\n")
}

// untilReady gives the last lines of a console up to the one in which the guest says that it is ready. It goes on writing, and by the time that a slow
// machine looks, much may stand below.
func untilReady(console string) string {
	before, after, _ := strings.Cut(console, ready)
	rest, _, _ := strings.Cut(after, "\n")
	lines := strings.Split(before+ready+rest, "\n")
	return strings.Join(lines[max(0, len(lines)-consoleLines):], "\n")
}

// openstackAll runs the client once for each list of arguments, and stops at the first error.
func (t *tour) openstackAll(ctx context.Context, commands [][]string) error {
	for _, args := range commands {
		if _, err := t.openstack(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// openstack runs the client as one step.
func (t *tour) openstack(ctx context.Context, args ...string) (out string, err error) {
	shown := strings.Join(args, " ")
	err = t.progress.step("openstack "+shown, func() error {
		out, err = t.cloud.OpenStack(ctx, t.via, args...)
		return err
	})
	return out, err
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
