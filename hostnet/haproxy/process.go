package haproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
)

// DefaultDir holds the directories of a host's load balancers. It is in memory, so no key stays on a disk.
const DefaultDir = "/run/kilonova/haproxy"

// The files in the directory of a load balancer.
const (
	configName = "haproxy.cfg"
	nextName   = "next.cfg"  // the configuration until HAProxy has taken it
	checkName  = "check.cfg" // the regular expressions that were last checked
	socketName = "admin.sock"
	jailName   = "empty"
)

const startTimeout = 30 * time.Second

// retries are the delays before a configuration that failed is tried again.
var retries = backoff.Policy{Min: 10 * time.Second, Max: 5 * time.Minute}

var errMissing = errors.New("HAProxy is not installed on the load balancer's node: install the package haproxy")

func program() (string, error) {
	if path, err := exec.LookPath("haproxy"); err == nil {
		return path, nil
	}
	if path, err := exec.LookPath("/usr/sbin/haproxy"); err == nil {
		return path, nil
	}
	return "", errMissing
}

// Installed reports whether this host has HAProxy.
func Installed() bool {
	_, err := program()
	return err == nil
}

// Process is the HAProxy of one load balancer, whether or not it runs. Create it with New.
type Process struct {
	dir string
	ns  *netns.Namespace

	adopted bool            // it has looked for the process of an earlier daemon
	pid     int             // of the process that accepts connections; 0: none
	version string          // of that process's configuration
	down    map[string]bool // by "backend/server"; one that is absent is in an unknown state
	refused map[string]bool // by regular expression; one that is absent has not been checked

	failure struct {
		err     error
		version string
		starts  int // of that version that have failed in a row
		retry   time.Time
	}
}

// New returns the HAProxy that has its files in dir.
func New(dir string, ns *netns.Namespace) *Process { return &Process{dir: dir, ns: ns} }

// NeedsApply reports whether HAProxy has ended, or something that failed should be tried again.
func (p *Process) NeedsApply() bool {
	if p.failure.err != nil {
		return time.Now().After(p.failure.retry)
	}
	return p.pid != 0 && !runsIn(p.dir, p.pid)
}

// Apply starts, reloads or stops HAProxy, so that it serves the listeners that have a Proxy. failed
// are the sorted IDs of the members that must get no traffic. A change of those alone needs no reload.
func (p *Process) Apply(ctx context.Context, s *spec.Balancer, failed []string) error {
	if !p.adopted {
		p.adopt()
	}
	usable, skipped := p.usablePolicies(ctx, s)
	return cmp.Or(p.apply(ctx, usable, failed), skipped)
}

func (p *Process) apply(ctx context.Context, s *spec.Balancer, failed []string) error {
	if p.pid != 0 && !runsIn(p.dir, p.pid) {
		p.pid, p.version = 0, ""
	}
	c := render(s, nil)
	if c == nil {
		p.failure.err = nil
		return p.stop()
	}
	var err error
	switch version := digest([]byte(c.text.String())); {
	case version == p.version:
		p.failure.starts = 0
	case p.failure.err != nil && p.failure.version == version && !p.NeedsApply():
		return cmp.Or(p.failure.err, p.setHealth(c, failed))
	default:
		err = p.start(ctx, render(s, failed), version)
		if err == nil || errors.Is(err, errMissing) || p.failure.version != version {
			p.failure.starts = 0
		}
		if p.failure.version = version; err != nil {
			p.failure.starts++
		}
	}
	p.failure.err, p.failure.retry = cmp.Or(err, p.setHealth(c, failed)), time.Now().Add(retries.After(p.failure.starts))
	return p.failure.err
}

// adopt finds the process of an earlier daemon. One whose namespace was removed serves nobody.
func (p *Process) adopt() {
	p.adopted, p.down = true, map[string]bool{}
	if _, err := os.Stat(p.dir); err != nil {
		return
	}
	var want syscall.Stat_t
	_ = syscall.Fstat(int(p.ns.Fd()), &want) // the namespace is open
	for _, pid := range processesOf(p.dir) {
		var has syscall.Stat_t
		if syscall.Stat(fmt.Sprintf("/proc/%d/ns/net", pid), &has) == nil && has.Ino != want.Ino {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
	p.pid, p.version = p.identify()
}

// start runs a new process, which replaces the present one if it accepts the configuration.
func (p *Process) start(ctx context.Context, c *config, version string) error {
	path, err := program()
	if err != nil {
		return err
	}
	c.files[nextName] = []byte("global\n\tdescription " + version + "\n\n" + c.text.String())
	if err = p.write(c.files); err == nil {
		err = p.allowEarlyBind(c.spec)
	}
	if err != nil {
		return fmt.Errorf("prepare HAProxy: %w", err)
	}
	args, old := append(confinement(c.spec), path, "-D", "-C", p.dir, "-f", nextName), processesOf(p.dir)
	if pid, _ := p.identify(); pid != 0 {
		args = append(args, "-x", socketName)
	}
	if len(old) > 0 {
		args = append(args, "-sf")
	}
	for _, pid := range old {
		args = append(args, strconv.Itoa(pid))
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	var output strings.Builder
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = []string{"PATH=" + os.Getenv("PATH")}, &output, &output, time.Second
	if err = p.ns.Do(cmd.Start); err == nil {
		err = cmd.Wait()
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("HAProxy did not start within %s", startTimeout)
		}
		return fmt.Errorf("HAProxy refused the configuration: %s", cmp.Or(firstAlert(output.String()), err.Error()))
	}
	for _, pid := range surplus(old, memoryLimit(c.spec), privateBytes) {
		_ = syscall.Kill(pid, syscall.SIGTERM) // it may have ended
	}
	if p.pid, p.version = p.awaitVersion(version); p.version != version {
		return errors.New("HAProxy started, but does not answer on its socket")
	}
	clear(p.down)
	for server, member := range c.servers {
		_, p.down[server] = slices.BinarySearch(c.failed, member)
	}
	return os.Rename(filepath.Join(p.dir, nextName), filepath.Join(p.dir, configName))
}

// allowEarlyBind lets HAProxy listen before the link has the virtual IP.
func (p *Process) allowEarlyBind(s *spec.Balancer) error {
	if s.Address.Addr().Is6() {
		return p.ns.Sysctl("ipv6/ip_nonlocal_bind=1")
	}
	return p.ns.Sysctl("ipv4/ip_nonlocal_bind=1")
}

func (p *Process) write(files map[string][]byte) error {
	if err := os.MkdirAll(filepath.Join(p.dir, jailName), 0o700); err != nil {
		return err
	}
	if err := p.removeKeys(files); err != nil { // a running process has read its own
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(p.dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// removeKeys deletes the certificates and their lists, except those in keep.
func (p *Process) removeKeys(keep map[string][]byte) error {
	entries, err := os.ReadDir(p.dir)
	for _, e := range entries {
		if suffix := filepath.Ext(e.Name()); (suffix == ".pem" || suffix == ".list") && keep[e.Name()] == nil {
			err = errors.Join(err, os.Remove(filepath.Join(p.dir, e.Name())))
		}
	}
	return err
}

// firstAlert returns the first error in HAProxy's output, without its prefixes.
func firstAlert(output string) string {
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "[ALERT]") {
			_, text, _ := strings.Cut(line, ": ")
			if _, reason, ok := strings.Cut(text, "] : "); ok {
				text = reason
			}
			return strings.TrimSpace(text)
		}
	}
	return ""
}

// stop has HAProxy end after its last connection.
func (p *Process) stop() error {
	if p.pid == 0 {
		return nil
	}
	_ = syscall.Kill(p.pid, syscall.SIGUSR1) // it may have ended
	p.pid, p.version = 0, ""
	return errors.Join(p.removeKeys(nil), os.Remove(filepath.Join(p.dir, socketName)))
}

// Remove ends all processes that have their files in dir, with their connections, and deletes dir.
func Remove(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, pid := range processesOf(dir) {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
	return os.RemoveAll(dir)
}

// runsIn reports whether a process is a HAProxy that start has run in dir.
func runsIn(dir string, pid int) bool {
	arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Contains(string(arguments), "haproxy\x00-D\x00-C\x00"+dir+"\x00")
}

// processesOf returns the processes that have their files in dir, oldest first.
func processesOf(dir string) (pids []int) {
	const startTimeField = 19 // of /proc/PID/stat, counted from the end of the program's name
	started := map[int]int{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		// Reading the arguments of a process can block on its memory, so the name is checked first.
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		_, rest, _ := strings.Cut(string(stat), " (haproxy) ")
		if fields := strings.Fields(rest); len(fields) > startTimeField && runsIn(dir, pid) {
			started[pid], _ = strconv.Atoi(fields[startTimeField])
			pids = append(pids, pid)
		}
	}
	slices.SortFunc(pids, func(a, b int) int { return cmp.Compare(started[a], started[b]) })
	return pids
}
