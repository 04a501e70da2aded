package cephtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
)

// Programs are what this package runs.
var Programs = []string{
	"ceph", "ceph-authtool", "monmaptool", "ceph-mon", "ceph-mgr", "ceph-osd", "rbd", "radosgw", "radosgw-admin",
}

// Admin is the user that may do everything.
const Admin = "admin"

// settings is ceph.conf. Its arguments are the cluster's ID, the host's address, the keyring, the
// directory for the daemons' data, and the number of copies of each object.
const settings = `[global]
fsid = %[1]s
mon host = v2:%[2]s:3300
ms bind msgr1 = false
keyring = %[3]s
run dir = %[4]s
crash dir = %[4]s
admin socket =
log file = /dev/null
mon cluster log file = /dev/null
osd pool default size = %[5]d
osd pool default min size = 1
osd pool default pg num = 4
osd pool default pg autoscale mode = off
mon allow pool size one = true
osd crush chooseleaf type = 0
mon data avail crit = 1
paxos propose interval = 0.05
[mon]
mon data = %[4]s/mon
keyring = %[4]s/mon/keyring
[osd]
osd data = %[4]s/osd$id
public addr = %[2]s
cluster addr = %[2]s
osd objectstore = bluestore
bluestore block create = true
bluestore block size = 7516192768
[mgr]
mgr data = %[4]s
public addr = %[2]s
[mds]
mds data = %[4]s
public addr = %[2]s
`

// Host is where the daemons and the administrator's commands run.
type Host interface {
	// StartCommand starts cmd there. The caller waits for it.
	StartCommand(cmd *exec.Cmd) error
}

// Options describe a cluster.
type Options struct {
	OSDs    int    // default: 1; each holds 7 GiB in a sparse file, and pools have up to three copies
	Address string // an address of the host, where the daemons listen
	Dir     string // for ceph.conf, the keyring and the logs; the same for the test and the host
	DataDir string // for the daemons' data, as the host sees it; default: Dir
}

// Cluster is a running Ceph.
type Cluster struct {
	FSID    string
	Conf    string // path of ceph.conf
	Keyring string // path of the keyring with the keys of the daemons and of Admin

	host    Host
	opts    Options
	daemons map[string]*Daemon
}

// Start runs a monitor and the OSDs on a host. The caller must Close the cluster, unless the
// daemons end with the host.
func Start(ctx context.Context, host Host, opts Options) (*Cluster, error) {
	opts.OSDs = max(opts.OSDs, 1)
	if opts.DataDir == "" {
		opts.DataDir = opts.Dir
	}
	c := &Cluster{FSID: uuid.NewString(), Conf: filepath.Join(opts.Dir, "ceph.conf"),
		Keyring: filepath.Join(opts.Dir, "ceph.keyring"), host: host, opts: opts, daemons: map[string]*Daemon{}}
	conf := fmt.Appendf(nil, settings, c.FSID, opts.Address, c.Keyring, opts.DataDir, min(opts.OSDs, 3))
	if err := os.WriteFile(c.Conf, conf, 0o644); err != nil {
		return nil, fmt.Errorf("configure Ceph: %w", err)
	}
	if err := c.startMonitor(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("start Ceph's monitor: %w", err)
	}
	for i := range opts.OSDs {
		if err := c.startOSD(ctx, strconv.Itoa(i)); err != nil {
			c.Close()
			return nil, fmt.Errorf("start Ceph's OSD %d: %w", i, err)
		}
	}
	return c, nil
}

// Close kills all daemons.
func (c *Cluster) Close() {
	for _, d := range c.daemons {
		d.Kill()
	}
}

// Monitor returns the monitor's address and port.
func (c *Cluster) Monitor() string { return c.opts.Address + ":3300" }

func (c *Cluster) startMonitor(ctx context.Context) error {
	data := c.opts.DataDir
	key := func(name string, caps ...string) []string {
		argv := []string{"ceph-authtool", c.Keyring, "--gen-key", "--name", name}
		for i := 0; i < len(caps); i += 2 {
			argv = append(argv, "--cap", caps[i], caps[i+1])
		}
		return argv
	}
	steps := [][]string{
		{"mkdir", data + "/mon"},
		append(key("mon.", "mon", "allow *"), "--create-keyring"),
		key("client."+Admin, "mon", "allow *", "osd", "allow *", "mgr", "allow *", "mds", "allow *"),
		key("client."+gatewayUser, "mon", "allow rw", "osd", "allow rwx"),
		key("mgr.a", "mon", "allow profile mgr", "osd", "allow *"),
		key("mds.a", "mon", "allow profile mds", "osd", "allow rwx", "mds", "allow", "mgr", "allow profile mds"),
	}
	for i := range c.opts.OSDs {
		steps = append(steps,
			key("osd."+strconv.Itoa(i), "mon", "allow profile osd", "osd", "allow *", "mgr", "allow profile osd"))
	}
	steps = append(steps,
		[]string{"monmaptool", "--create", "--fsid", c.FSID, "--addv", "a", "[v2:" + c.Monitor() + "]", data + "/monmap"},
		[]string{"ceph-mon", "-c", c.Conf, "-i", "a", "--mkfs", "--monmap", data + "/monmap", "--keyring", c.Keyring})
	for _, argv := range steps {
		if _, err := c.Run(ctx, argv...); err != nil {
			return err
		}
	}
	return c.StartDaemon("mon", "a")
}

func (c *Cluster) startOSD(ctx context.Context, id string) error {
	uid := uuid.NewString()
	if _, err := c.Command(ctx, "osd", "create", uid); err != nil {
		return err
	}
	if _, err := c.Run(ctx, "mkdir", c.opts.DataDir+"/osd"+id); err != nil {
		return err
	}
	if _, err := c.Run(ctx, "ceph-osd", "-c", c.Conf, "-i", id, "--mkfs", "--osd-uuid", uid); err != nil {
		return err
	}
	return c.StartDaemon("osd", id)
}

// Run runs a program on the cluster's host, with CEPH_CONF set, and returns its standard output.
// Ceph's programs then act as the administrator. The error holds the standard error.
func (c *Cluster) Run(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "CEPH_CONF="+c.Conf)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := c.host.StartCommand(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("run %s: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout.String(), err
}

// Command runs the program ceph as the administrator, and returns its output. It waits for a
// monitor that is still starting.
func (c *Cluster) Command(ctx context.Context, args ...string) (string, error) {
	return c.Run(ctx, append([]string{"ceph"}, args...)...)
}

// CreatePool creates a pool with a few placement groups.
func (c *Cluster) CreatePool(ctx context.Context, name string) error {
	_, err := c.Command(ctx, "osd", "pool", "create", name, strconv.Itoa(4*c.opts.OSDs))
	return err
}

// CreateRBDPool creates a pool for RBD images, and waits until it takes writes.
func (c *Cluster) CreateRBDPool(ctx context.Context, name string) error {
	if err := c.CreatePool(ctx, name); err != nil {
		return err
	}
	_, err := c.Run(ctx, "rbd", "pool", "init", name)
	return err
}

// AddUser creates the cephx user client.NAME with the given capabilities, and returns its key.
func (c *Cluster) AddUser(ctx context.Context, name, monCaps, osdCaps string) (string, error) {
	key, err := c.Command(ctx, "auth", "get-or-create-key", "client."+name, "mon", monCaps, "osd", osdCaps)
	return strings.TrimSpace(key), err
}

// MonitorCaps are the capabilities on the monitors that Kilonova's user needs.
const MonitorCaps = `profile rbd, allow command "osd blocklist"`

// AddRBDUser creates a user with the capabilities that Kilonova needs for a pool, and returns its
// key.
func (c *Cluster) AddRBDUser(ctx context.Context, name, pool string) (string, error) {
	return c.AddUser(ctx, name, MonitorCaps, "profile rbd pool="+pool)
}

// startWithin limits the wait for a daemon.
const startWithin = 3 * time.Minute

// Await calls check until it succeeds, for at most three minutes.
func Await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}
