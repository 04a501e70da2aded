package cephtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

// Daemon is one of Ceph's processes.
type Daemon struct {
	LogPath string // its standard output and error

	host Host
	argv []string
	cmd  *exec.Cmd
	done chan struct{}
}

// StartDaemon starts a daemon of a kind such as "mds", whose key is in the keyring.
func (c *Cluster) StartDaemon(kind, id string) error {
	return c.start(kind+"."+id, "ceph-"+kind, "-f", "-c", c.Conf, "-i", id)
}

// start runs a daemon in place of any earlier one of that name.
func (c *Cluster) start(name string, argv ...string) error {
	if old := c.daemons[name]; old != nil {
		old.Kill()
	}
	d := &Daemon{LogPath: filepath.Join(c.opts.Dir, "ceph-"+name+".log"), host: c.host, argv: argv}
	c.daemons[name] = d
	return d.Restart()
}

// Daemon returns the daemon with a name such as "mon.a", "osd.0" or "rgw", or nil.
func (c *Cluster) Daemon(name string) *Daemon { return c.daemons[name] }

// OSDs returns the OSDs in the order of their numbers.
func (c *Cluster) OSDs() []*Daemon {
	osds := make([]*Daemon, c.opts.OSDs)
	for i := range osds {
		osds[i] = c.daemons["osd."+strconv.Itoa(i)]
	}
	return osds
}

// Restart kills the daemon if it runs, and starts it on the data that it had. It does not wait
// until the daemon answers.
func (d *Daemon) Restart() error {
	d.Kill()
	log, err := os.OpenFile(d.LogPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd, done := exec.Command(d.argv[0], d.argv[1:]...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Dir = "/" // Debian 13's OSD looks for its object classes at a relative path.
	if err := d.host.StartCommand(cmd); err != nil {
		return fmt.Errorf("start %s: %w", d.argv[0], err)
	}
	d.cmd, d.done = cmd, done
	go func() {
		defer close(done)
		_ = cmd.Wait() // It ends by a signal.
	}()
	return nil
}

// Kill ends the daemon with SIGKILL, and waits until it is gone.
func (d *Daemon) Kill() {
	if d.cmd != nil {
		_ = d.cmd.Process.Kill() // It fails only if the process has ended.
		<-d.done
	}
}

// Freeze stops the process, so that its connections stay open and nothing answers on them.
func (d *Daemon) Freeze() error { return d.cmd.Process.Signal(syscall.SIGSTOP) }

// Thaw ends Freeze.
func (d *Daemon) Thaw() error { return d.cmd.Process.Signal(syscall.SIGCONT) }
