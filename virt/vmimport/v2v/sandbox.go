package v2v

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// stallTimeout is how long the programs may neither print nor read. Without KVM, building an
	// initramfs alone takes many minutes.
	stallTimeout = time.Hour

	// Neither Debian nor systemd allocates these user IDs. They follow those of the VMs that read backups.
	firstUID, uids = 1_970_000_000, 1 << 26

	// minFreeBytes holds the VM's system, the changes, and the GiB that virt-v2v insists on.
	minFreeBytes = 2 << 30

	folderPrefix = "kilonova-convert-"
	maxLine      = 32 << 10
)

// sandbox is a folder, and the way in which programs run in it.
type sandbox struct {
	ctx     context.Context
	dir     string
	uid     int
	stall   *time.Timer
	closers []func() error
}

func newSandbox(ctx context.Context, tempDir string) (_ *sandbox, err error) {
	if tempDir, err = filepath.Abs(tempDir); err != nil {
		return nil, err
	}
	removeOrphans(tempDir)
	s := &sandbox{uid: firstUID + rand.N(uids)}
	if s.dir, err = os.MkdirTemp(tempDir, folderPrefix); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.ctx, s.stall = ctx, time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("it has made no progress for %v", stallTimeout)) })
	lock, err := lockFolder(s.dir)
	s.closers = append(s.closers, func() error {
		s.stall.Stop()
		cancel(nil)
		return errors.Join(os.RemoveAll(s.dir), lock.Close())
	})
	// virt-v2v always gives its VM a NIC, and passt may not start without a network. If passt does not
	// run, libguestfs uses QEMU's own stack, which here reaches nothing.
	if err = errors.Join(err, s.write("passt", "#!/bin/sh\nexit 2\n"), os.Chown(s.dir, s.uid, -1)); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// trySandbox finds what would stop a conversion before it has begun.
func trySandbox(tempDir string) error {
	if os.Geteuid() != 0 { // In a user namespace, libguestfs builds a system that does not boot.
		return errors.New("it needs root, to isolate its VM")
	}
	var fs syscall.Statfs_t
	if syscall.Statfs(tempDir, &fs) == nil && fs.Bavail*uint64(fs.Bsize) < minFreeBytes {
		return fmt.Errorf("%s has less than %d GiB free", tempDir, minFreeBytes>>30)
	}
	s, err := newSandbox(context.Background(), tempDir)
	if err != nil {
		return err
	}
	if err = s.run("true"); err != nil {
		err = fmt.Errorf("it needs namespaces, and all users must be able to enter %s (%w)", tempDir, err)
	}
	return errors.Join(err, s.close())
}

func lockFolder(dir string) (*os.File, error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err == nil {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	}
	return f, err
}

// removeOrphans removes the folders of killed conversions. One without its first file is not locked yet.
func removeOrphans(tempDir string) {
	files, _ := filepath.Glob(filepath.Join(tempDir, folderPrefix+"*", "passt"))
	for _, file := range files {
		lock, err := lockFolder(filepath.Dir(file))
		if err == nil {
			_ = os.RemoveAll(filepath.Dir(file)) // The next conversion tries again.
		}
		lock.Close()
	}
}

func (s *sandbox) close() (err error) {
	for _, closer := range slices.Backward(s.closers) {
		err = errors.Join(err, closer())
	}
	return err
}

// create makes a file for the programs. It follows no link that one of them has left.
func (s *sandbox) create(name string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return nil, err
	}
	if err := f.Chown(s.uid, -1); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (s *sandbox) write(name, text string) error {
	f, err := s.create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// command returns a command that is killed with all of its children when the context ends, or when the
// thread that started it does. It gets none of the user's credentials.
func (s *sandbox) command(argv []string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, "setpriv", append([]string{"--no-new-privs"}, argv...)...)
	for _, variable := range os.Environ() {
		if kind, _, _ := strings.Cut(variable, "_"); slices.Contains([]string{"SUPERMIN", "LIBGUESTFS", "VIRTIO", "VIRT"}, kind) {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Dir, cmd.Env = s.dir, append(cmd.Env, "PATH="+s.dir+":"+os.Getenv("PATH")+":/usr/sbin:/sbin", "LC_ALL=C", "LIBGUESTFS_BACKEND=direct")
	for _, name := range []string{"HOME", "TMPDIR", "XDG_RUNTIME_DIR", "LIBGUESTFS_CACHEDIR"} {
		cmd.Env = append(cmd.Env, name+"="+s.dir)
	}
	a := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC, Pdeathsig: syscall.SIGKILL, Setsid: true}
	cmd.SysProcAttr, a.Credential = a, &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.uid)}
	if kvm := new(syscall.Stat_t); syscall.Stat("/dev/kvm", kvm) == nil && kvm.Gid != 0 {
		a.Credential.Groups = []uint32{kvm.Gid}
	}
	return cmd
}

func (s *sandbox) run(argv ...string) error {
	return s.talk(argv, func(io.WriteCloser, *bufio.Scanner) {})
}

// talk runs a program, and gives a function its input and the lines of both of its outputs. The error
// of a failure has the last lines.
func (s *sandbox) talk(argv []string, with func(io.WriteCloser, *bufio.Scanner)) error {
	runtime.LockOSThread() // See command.
	defer runtime.UnlockOSThread()
	cmd := s.command(argv)
	in, inErr := cmd.StdinPipe()
	out, err := cmd.StdoutPipe()
	if cmd.Stderr, err = cmd.Stdout, errors.Join(inErr, err); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	var last []string
	lines := bufio.NewScanner(out)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		s.stall.Reset(stallTimeout)
		n, line, err := bufio.ScanLines(data, atEOF || len(data) >= maxLine)
		if len(line) > 0 {
			last = append(last[max(0, len(last)-20):], string(line))
		}
		return n, line, err
	})
	with(in, lines)
	for in.Close(); lines.Scan(); {
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w: %.600s", argv[0], cmp.Or(context.Cause(s.ctx), err), strings.Join(last, " "))
	}
	return nil
}
