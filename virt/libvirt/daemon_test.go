package libvirt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"
	"go.uber.org/goleak"

	"github.com/kilonova/kilonova/internal/testenv"
)

// daemon is a libvirtd of the tests' own. As root it lives in mount, network and PID namespaces of its own,
// with tap devices for freeTap, and knows QEMU; without root it is a session daemon that only runs libvirt's test driver.
type daemon struct {
	socket string
	netns  string // path of its network namespace, which outlives a libvirtd that is killed
	cmd    *exec.Cmd
	log    *bytes.Buffer
	ended  chan struct{}
	pid    atomic.Int64 // of libvirtd, as seen here
}

// rootScript prepares the namespaces and runs libvirtd. $1 is a directory of ours, $2 the host's name. The shell stays as process 1
// of its namespace: libvirtd would not reap the orphans of a daemonized QEMU there, and wait for them for ever. A
// libvirtd that ends is started again.
//
// Without udev, /dev/kvm is root's alone. libvirt then finds KVM when it probes QEMU, and not when it asks whether QEMU's user may have it, takes what it
// knows of QEMU for outdated, and probes again, for each device of each domain. So a QEMU that is not root is shown no KVM; no test uses it.
const rootScript = `set -e
mount --make-rprivate /
mount -t proc proc /proc
hostname "$2"
for d in run/libvirt var/lib/libvirt var/log/libvirt var/cache/libvirt; do
  mkdir -p "$1/$d" "/$d"
  mount --bind "$1/$d" "/$d"
done
mkdir -p "$1/etc/libvirt"
mount --bind "$1/etc/libvirt" /etc/libvirt
if [ -e /dev/kvm ] && ! grep -q '^user = "root"' /etc/libvirt/qemu.conf; then
  install -m 0 /dev/null "$1/no-kvm"
  mount --bind "$1/no-kvm" /dev/kvm
fi
ip link set lo up
{ seq -f "tuntap add mode tap kntest%g" 0 63; echo "tuntap add mode tap multi_queue knqueues"; } | ip -batch -
while :; do
  libvirtd --pid-file "$1/libvirtd.pid" || true
  sleep 0.1
done
`

// How a libvirtd is configured as a container can run it: no AppArmor, cgroups or virtlogd.
const (
	daemonConf = "listen_tls = 0\nauth_unix_rw = \"none\"\nhost_uuid = \"HOST-UUID\"\n"
	// qemuConf leaves QEMU's user and its sandbox to the distribution.
	qemuConf = "stdio_handler = \"file\"\nsecurity_driver = \"none\"\nnamespaces = []\ncgroup_controllers = []\nremember_owner = 0\n"
	// ownQEMU lets tests look into what their guests have.
	ownQEMU = qemuConf + "user = \"root\"\ngroup = \"root\"\ndynamic_ownership = 0\n"
)

// startDaemon starts a libvirtd whose files are below dir.
func startDaemon(dir, qemuConf string) (*daemon, error) {
	d := &daemon{log: &bytes.Buffer{}, ended: make(chan struct{})}
	if os.Getuid() == 0 {
		etc := filepath.Join(dir, "etc/libvirt")
		if err := os.MkdirAll(etc, 0o755); err != nil {
			return nil, err
		}
		for name, text := range map[string]string{"libvirtd.conf": daemonConf, "qemu.conf": qemuConf} {
			text = strings.ReplaceAll(text, "HOST-UUID", uuid.NewString()) // two hosts of one ID do not migrate
			if err := os.WriteFile(filepath.Join(etc, name), []byte(text), 0o644); err != nil {
				return nil, err
			}
		}
		d.socket = filepath.Join(dir, "run/libvirt/libvirt-sock")
		d.cmd = exec.Command("unshare", "-m", "-n", "-u", "-p", "--fork", "--kill-child", "sh", "-c", rootScript, "sh", dir, filepath.Base(dir))
	} else {
		d.socket = filepath.Join(dir, "libvirt/libvirt-sock")
		d.cmd = exec.Command("libvirtd")
		d.cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+dir, "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir, "HOME="+dir)
	}
	d.cmd.Stdout, d.cmd.Stderr = d.log, d.log
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the parent whose death ends the daemon is this thread
		defer close(d.ended)
		err := d.cmd.Start()
		started <- err
		if err == nil {
			d.cmd.Wait() // ended by stop; its status says nothing
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	if err := d.await(); err != nil {
		d.stop()
		return nil, fmt.Errorf("%w\n%s", err, d.log)
	}
	return d, nil
}

// meetQEMU has the daemon find out what QEMU can do. That takes seconds of a processor, once, and on a busy machine longer than a driver waits for a call.
func (d *daemon) meetQEMU() error {
	k := newLink(d.socket, defaultURI, patience, slog.New(slog.DiscardHandler))
	defer k.close()
	return tell(context.Background(), k, "get capabilities", func(l *rpc.Libvirt) error {
		_, err := l.ConnectGetCapabilities()
		return err
	})
}

// await waits for the socket and finds the daemon's process.
func (d *daemon) await() error {
	err := errors.New("libvirtd opened no socket")
	for range 2400 {
		if conn, dialErr := net.Dial("unix", d.socket); dialErr == nil {
			conn.Close()
			var pid int
			if pid, err = d.find(); err == nil { // the socket may still be that of one that was killed
				d.pid.Store(int64(pid))
				return nil
			}
		}
		select {
		case <-d.ended:
			return errors.New("libvirtd ended at once")
		case <-time.After(50 * time.Millisecond):
		}
	}
	return err
}

// find gives the process that is libvirtd now.
func (d *daemon) find() (int, error) {
	pid := d.cmd.Process.Pid
	if os.Getuid() != 0 {
		return pid, nil
	}
	shell, err := child(pid, "sh")
	if err != nil {
		return 0, err
	}
	if d.netns == "" { // it stays the same, and drivers read it
		d.netns = fmt.Sprintf("/proc/%d/ns/net", shell)
	}
	return child(shell, "libvirtd") // the QEMUs of an earlier one are its siblings
}

// restart kills libvirtd as a crash would, and waits for the next one. Its guests keep running.
func (d *daemon) restart(t *testing.T) {
	t.Helper()
	d.kill(t)
	for old := d.pid.Load(); d.pid.Load() == old; {
		if err := d.await(); err != nil {
			t.Fatal(err)
		}
	}
}

// kill ends libvirtd as a crash would. The next one is started at once.
func (d *daemon) kill(t *testing.T) {
	t.Helper()
	if err := d.await(); err != nil { // it may have been another since the last look
		t.Fatal(err)
	}
	if err := syscall.Kill(int(d.pid.Load()), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

// child gives the process's child that runs the named program.
func child(pid int, program string) (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	if err != nil {
		return 0, err
	}
	for _, field := range strings.Fields(string(text)) {
		comm, err := os.ReadFile("/proc/" + field + "/comm")
		if err == nil && strings.TrimSpace(string(comm)) == program {
			return strconv.Atoi(field)
		}
	}
	return 0, fmt.Errorf("process %d has no child %s", pid, program)
}

// stop ends the daemon and everything in its namespaces.
func (d *daemon) stop() {
	d.cmd.Process.Kill()
	<-d.ended
}

// freeze makes the daemon stop without closing anything; the result lets it go on.
func (d *daemon) freeze(t *testing.T) (resume func()) {
	t.Helper()
	if err := d.await(); err != nil { // it may have been another since the last look
		t.Fatal(err)
	}
	pid := int(d.pid.Load())
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resume = func() { syscall.Kill(pid, syscall.SIGCONT) }
	t.Cleanup(resume)
	return resume
}

// host is a daemon that tests have in common; starting one takes a second, and seconds more when it first looks at QEMU.
type host struct {
	conf   string // qemu.conf
	once   sync.Once
	dir    string
	daemon *daemon
	err    error
}

var (
	shared = host{conf: ownQEMU}  // the daemon that most tests use
	second = host{conf: ownQEMU}  // one for guests that move
	strict = host{conf: qemuConf} // and one that trusts QEMU as little as the distribution's does
)

func (h *host) start() {
	if h.dir, h.err = os.MkdirTemp("", "kn-libvirt-"); h.err == nil {
		h.daemon, h.err = startDaemon(h.dir, h.conf)
	}
	if h.err == nil && os.Getuid() == 0 {
		h.err = h.daemon.meetQEMU()
	}
}

func (h *host) restart(t *testing.T) { h.get(t).restart(t) }

// end stops the daemon, if it was started.
func (h *host) end() {
	if h.daemon != nil {
		h.daemon.stop()
	}
	if h.dir != "" {
		os.RemoveAll(h.dir)
	}
}

// libvirtd gives the shared daemon.
func libvirtd(t *testing.T) *daemon { return shared.get(t) }

func (h *host) get(t *testing.T) *daemon {
	t.Helper()
	testenv.Slow(t)
	testenv.NeedPrograms(t, "libvirtd")
	h.once.Do(h.start)
	if h.err != nil {
		t.Fatal(h.err)
	}
	return h.daemon
}

// needQEMU checks that QEMU guests can run.
func needQEMU(t *testing.T) *daemon {
	t.Helper()
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "qemu-system-x86_64", "qemu-img")
	return libvirtd(t)
}

func TestMain(m *testing.M) {
	code := m.Run()
	shared.end()
	second.end()
	strict.end()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// qemuProcess finds the QEMU of a domain among all processes.
func qemuProcess(t *testing.T, uuid string) int {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		cmdline, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if err == nil && bytes.Contains(cmdline, []byte("\x00-uuid\x00"+uuid+"\x00")) {
			return pid
		}
	}
	t.Fatalf("no QEMU for %s", uuid)
	return 0
}
