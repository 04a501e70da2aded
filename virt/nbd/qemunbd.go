package nbd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	exitWithin     = 5 * time.Second
	dialInterval   = 5 * time.Millisecond
	maxStderrBytes = 4 << 10

	// maxTempDir leaves enough of the 107 bytes of a socket's path for the names below it.
	maxTempDir = 64
)

// Process is a qemu-nbd process with its only client.
type Process struct {
	*Client
	cmd    *exec.Cmd
	stderr stderrHead
	exited chan struct{}
}

// socketDir creates a private directory whose path is short enough for a socket.
func socketDir() (string, error) {
	parent := os.TempDir()
	// A socket may be granted to another user, who must get through the parent.
	if info, err := os.Stat(parent); err != nil || info.Mode()&0o001 == 0 || len(parent) > maxTempDir || !filepath.IsAbs(parent) {
		parent = "/tmp"
	}
	return os.MkdirTemp(parent, "kilonova-nbd-")
}

// Start runs qemu-nbd for a disk until Close, or until this process ends. ctx limits only the call.
func Start(ctx context.Context, s Source, writable bool) (*Process, error) {
	driver, err := s.driver()
	if err != nil {
		return nil, err
	}
	program, err := exec.LookPath("qemu-nbd")
	if err != nil {
		return nil, errors.New("qemu-nbd is not installed: install the Debian package qemu-utils")
	}
	dir, err := socketDir()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // the connection outlives the socket's name
	socket := filepath.Join(dir, "s")

	p := &Process{exited: make(chan struct{}), cmd: exec.Command(program, "--socket="+socket)}
	if !writable {
		p.cmd.Args = append(p.cmd.Args, "--read-only")
	} else if IsRBD(s.Path) { // With a cache, a write could still reach Ceph after its answer.
		p.cmd.Args = append(p.cmd.Args, "--cache=none")
	}
	if s.Bitmap != "" {
		p.cmd.Args = append(p.cmd.Args, "--bitmap="+s.Bitmap)
	}
	options := "driver=" + driver + "," + FileOptions(s.Path)
	if s.Length > 0 {
		options = fmt.Sprintf("driver=%s,file.driver=raw,file.offset=%d,file.size=%d,file.%s", driver, s.Offset, (s.Length+511)&^511, FileOptions(s.Path))
	}
	if s.unlocked {
		options += ",file.locking=off"
	}
	if s.Base.Base != "" {
		options += ",backing.driver=" + s.Base.BaseFormat + ",backing." + FileOptions(s.Base.Base)
	}
	if len(s.Secret) > 0 {
		secret, err := secretFile(s.Secret)
		if err != nil {
			return nil, fmt.Errorf("pass the passphrase to qemu-nbd: %w", err)
		}
		defer secret.Close()
		p.cmd.ExtraFiles = []*os.File{secret}
		p.cmd.Args = append(p.cmd.Args, "--object", "secret,id=sec0,file=/proc/self/fd/3")
		options += ",key-secret=sec0"
	}
	p.cmd.Args = append(p.cmd.Args, "--image-opts", "--", options)
	if err := p.start(); err != nil {
		return nil, err
	}
	if err := p.connect(ctx, socket, s.Bitmap); err != nil {
		p.Close()
		return nil, p.explain(err)
	}
	return p, nil
}

// secretFile returns a file that holds the secret, exists only in memory and has no name.
func secretFile(secret []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("secret", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "secret")
	if _, err := f.Write(secret); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (p *Process) start() error {
	p.cmd.Env = append(os.Environ(), "LC_ALL=C", "MALLOC_ARENA_MAX=2")
	stderr, err := p.cmd.StderrPipe()
	if err != nil {
		return err
	}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	go func() {
		// The kernel sends Pdeathsig when the parent thread ends, so the thread has to stay.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(p.exited)
		err := p.cmd.Start()
		started <- err
		if err == nil {
			_, _ = io.Copy(&p.stderr, stderr) // Unlike Wait, this lets a virtual clock advance.
			_ = p.cmd.Wait()                  // its standard error says more than its status
		}
	}()
	return <-started
}

// connect waits until the process listens, and connects.
func (p *Process) connect(ctx context.Context, socket, bitmap string) (err error) {
	for {
		p.Client, err = Dial(ctx, socket, "", bitmap)
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		select {
		case <-p.exited:
			return errors.New("qemu-nbd exited")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(dialInterval):
		}
	}
}

// ReadAt implements io.ReaderAt.
func (p *Process) ReadAt(b []byte, offset int64) (int, error) {
	n, err := p.Client.ReadAt(b, offset)
	if err != nil && err != io.EOF {
		err = p.explain(err)
	}
	return n, err
}

// explain adds what the process has printed to an error.
func (p *Process) explain(err error) error {
	if text := p.stderr.String(); text != "" {
		return fmt.Errorf("%s (%w)", text, err)
	}
	return err
}

// Close returns when the process has exited, and so has released its lock on the image.
func (p *Process) Close() error {
	if p.Client != nil {
		// qemu-nbd exits when its client leaves. If it were killed, Ceph would count it as a user of an
		// RBD image for 30 s, and each snapshot of that image would wait for it.
		p.Client.Close()
		select {
		case <-p.exited:
		case <-time.After(exitWithin):
		}
	}
	_ = p.cmd.Process.Kill() // it may have exited already
	<-p.exited
	return nil
}

// stderrHead keeps the start of a process's standard error.
type stderrHead struct {
	mu   sync.Mutex
	text []byte
}

func (h *stderrHead) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.text = append(h.text, p[:min(len(p), maxStderrBytes-len(h.text))]...)
	return len(p), nil
}

func (h *stderrHead) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(strings.Fields(string(h.text)), " ")
}
