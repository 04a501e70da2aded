package rbd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// defaultTimeout is the Timeout of a Config that has none.
const defaultTimeout = 30 * time.Second

// killDelay is how long the pipes of a killed program may stay open.
const killDelay = 2 * time.Second

// Config says how to reach a pool. The caller has validated the values.
type Config struct {
	Monitors []string // each "host", "host:port" or "[address]:port"
	Pool     string
	User     string // without the prefix "client."
	Key      string

	Namespace string // in Pool; "" is the default namespace
	DataPool  string // for the data of new images; "" leaves the choice to Ceph's configuration

	// Timeout limits the connection and each single request to a monitor or an OSD. It does not limit
	// a call, which may make many requests.
	Timeout time.Duration
}

// Client runs commands against one pool.
type Client struct {
	cfg  Config
	conf string // path of the configuration file

	full   bool                    // see ForDeleting
	needed func(image string) bool // see Keeping
}

// settings is the configuration file. The cache is off, so that data is in Ceph when a write returns.
const settings = `[global]
mon host = %[1]s
keyfile = "%[2]s"
keyring = /dev/null
client mount timeout = %[3]d
rados mon op timeout = %[3]d
rados osd op timeout = %[3]d
rbd default pool = %[4]s
rbd default clone format = 2
rbd cache = false
log file = /dev/null
log to stderr = false
admin socket = ""
`

// Open writes the files of a client to dir, which it creates. Opening a directory again replaces
// the files atomically, so commands that are running are not disturbed.
func Open(dir string, c Config) (*Client, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if strings.ContainsAny(dir, "\"$\\\n,;") { // Ceph gives these a meaning in a path.
		return nil, fmt.Errorf("the directory %q cannot be named in Ceph's configuration", dir)
	}
	c.Timeout = cmp.Or(c.Timeout, defaultTimeout)
	monitors := slices.Clone(c.Monitors)
	for i, m := range monitors {
		if a, err := netip.ParseAddr(m); err == nil && a.Is6() {
			monitors[i] = "[" + m + "]"
		}
	}
	key, conf := filepath.Join(dir, "key"), filepath.Join(dir, "ceph.conf")
	text := fmt.Sprintf(settings, strings.Join(monitors, ","), key, max(1, int(c.Timeout.Seconds())), c.Pool)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("configure Ceph client: %w", err)
	}
	if err := errors.Join(replace(key, c.Key), replace(conf, text)); err != nil {
		return nil, fmt.Errorf("configure Ceph client: %w", err)
	}
	return &Client{cfg: c, conf: conf}, nil
}

// replace writes a file that only its owner can read. It does not sync: Open writes it again.
func replace(file, text string) error {
	f, err := os.CreateTemp(filepath.Dir(file), ".new-")
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// Pool returns the pool's name in Ceph.
func (c *Client) Pool() string { return c.cfg.Pool }

// URI returns the name by which qemu-img and qemu-nbd open an image, or "image@snapshot". It names
// the client's configuration file, not the key.
func (c *Client) URI(image string) string {
	conf := strings.NewReplacer(":", `\:`, "@", `\@`, "=", `\=`).Replace(c.conf)
	return "rbd:" + path.Join(c.cfg.Pool, c.cfg.Namespace, image) + ":id=" + c.cfg.User + ":conf=" + conf
}

// RBD runs the program rbd and returns its standard output. Images are in the client's pool
// and namespace.
func (c *Client) RBD(ctx context.Context, args ...string) ([]byte, error) {
	if c.full {
		return c.runOnFullPool(ctx, args)
	}
	return c.run(ctx, "rbd", slices.Concat(args, option("--namespace", c.cfg.Namespace)))
}

// rados runs the program rados in the client's pool and namespace.
func (c *Client) rados(ctx context.Context, args ...string) ([]byte, error) {
	return c.run(ctx, "rados", slices.Concat(args, option("--pool", c.cfg.Pool), option("--namespace", c.cfg.Namespace)))
}

// option returns a flag with its value, or nothing if the value is empty.
func option(flag, value string) []string {
	if value == "" {
		return nil
	}
	return []string{flag, value}
}

// Ceph runs the program ceph and returns its standard output.
func (c *Client) Ceph(ctx context.Context, args ...string) ([]byte, error) {
	return c.run(ctx, "ceph", args)
}

func (c *Client) run(ctx context.Context, program string, args []string) ([]byte, error) {
	found, err := exec.LookPath(program)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", program, errNotInstalled)
	}
	return c.execute(ctx, describe(program, args), append([]string{found, "--conf", c.conf, "--id", c.cfg.User}, args...))
}

// describe names a command in errors.
func describe(program string, args []string) string {
	return strings.Join(append([]string{program}, args[:min(2, len(args))]...), " ")
}

func (c *Client) execute(ctx context.Context, action string, argv []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CEPH_") })
	cmd.Env = append(inherited, "LC_ALL=C")
	cmd.WaitDelay = killDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return stdout.Bytes(), nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", action, ctx.Err())
	case errors.As(err, &exit):
		return nil, fmt.Errorf("%s: %w", action, c.explain(exit.ExitCode(), stderr.String()))
	}
	return nil, fmt.Errorf("%s: %w", action, err)
}

// Check verifies that the monitors and an OSD answer, and that the user may read the pool. It
// succeeds on a full pool, so that volumes can be deleted from it.
func (c *Client) Check(ctx context.Context) error {
	if c.cfg.Namespace == "" {
		_, err := c.RBD(ctx, "namespace", "list")
		return err
	}
	_, err := c.rados(ctx, "stat", "rbd_directory") // It is created with the namespace.
	if errors.Is(err, ErrNotFound) {
		return fmt.Errorf("%w: create it with `rbd namespace create %s/%s`", errNoNamespace, c.cfg.Pool, c.cfg.Namespace)
	}
	return err
}
