package libvirt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbdstream"
	"github.com/kilonova/kilonova/virt/resync"
)

// How long the program that writes a replica may take to come up, and how often that is looked at.
const (
	serveTimeout = 10 * time.Second
	servePoll    = 10 * time.Millisecond
)

// terminateTimeout is how long that program may take to sync and end.
const terminateTimeout = time.Minute

// maxComplaint is how much of what that program says is kept, in bytes.
const maxComplaint = 4 << 10

// MakeReplica makes an empty disk of a replica.
func (d *Driver) MakeReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk) error {
	if err := d.makeReplica(ctx, id, r); err != nil {
		return fmt.Errorf("create replica of %s: disk %s: %w", id, r.ID, err)
	}
	return nil
}

func (d *Driver) makeReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk) error {
	if r.Path != "" {
		return errors.New("the driver does not create volume files")
	}
	path, err := d.replicaPath(ctx, id, r)
	if err != nil {
		return err
	}
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if err := errors.Join(at.make(r.Epoch), removeFile(path)); err != nil {
		return err
	}
	if r.ID == virt.DiskRoot {
		return d.makeOverlay(ctx, path, r.Root)
	}
	return disk.CreateRaw(path, r.Make.SizeMiB*mib) // the mirror brings what it is formatted with, too
}

// replicaPath is where a disk of a replica lies. A domain that uses it is an error.
func (d *Driver) replicaPath(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk) (string, error) {
	at, err := d.store.at(id)
	if err != nil {
		return "", err
	}
	path := r.Path
	if path == "" {
		path = at.disk(r.Epoch, r.ID)
	}
	if made := madePattern.MatchString(string(r.ID)); made != (r.Path == "") || r.ID == virt.DiskRescue || !plainPath(path) {
		return "", fmt.Errorf("disk %q cannot have a replica at %q", r.ID, path)
	}
	used, _, err := d.usedFiles(ctx, id)
	if err == nil && used[path] {
		err = fmt.Errorf("its domain uses %s", path)
	}
	return path, err
}

// ServeReplica returns a connection that writes a mirror's stream to a replica disk. qemu-nbd
// writes the file. It locks the file so that no guest can open it. Each write is synced before
// its reply, so that acknowledged writes survive a power loss.
func (d *Driver) ServeReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk) (net.Conn, error) {
	conn, err := d.serveReplica(ctx, id, r)
	if err != nil {
		return nil, fmt.Errorf("serve replica of %s: disk %s: %w", id, r.ID, err)
	}
	return conn, nil
}

func (d *Driver) serveReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk) (net.Conn, error) {
	path, err := d.replicaPath(ctx, id, r)
	if err != nil {
		return nil, err
	}
	if there, err := exists(path); err != nil || !there {
		return nil, errors.Join(err, virt.ErrNotFound)
	}
	// A repair skips what it finds equal, so what a killed writer has left must be durable.
	if err := errors.Join(d.outdateFirmware(id, r.Epoch), syncMarked(path)); err != nil {
		return nil, err
	}
	s, err := d.serveFile(ctx, path, disk.Format(formatOf(r.ID)))
	if err != nil {
		return nil, err
	}
	s.Conn = nbdstream.Spread(s.Conn, func() (net.Conn, error) { return s.dial(context.Background()) })
	return s, nil
}

// serveFile connects to a qemu-nbd for a file. Each write is synced before its reply can be read, unless its
// sender has deferred that.
func (d *Driver) serveFile(ctx context.Context, path string, format disk.Format) (*served, error) {
	j, err := d.jail(ctx)
	if err == nil {
		j, err = j.forFile(ctx, path, format)
	}
	if err != nil {
		return nil, err
	}
	if format != disk.Raw {
		// QEMU syncs a file for one request at a time. Direct writes overlap, and leave those syncs no data to write.
		s, err := serveNBD(ctx, j, "--format="+string(format), "--cache="+d.store.cacheOf(path), "--discard=unmap", "--", path)
		if err == nil {
			s.Conn, s.forces = nbdstream.Durable(s.Conn), true
		}
		return s, err
	}
	// Even when asked to, QEMU 10.0 does not sync the first write to a raw file after a flush.
	raw, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	s, err := serveNBD(ctx, j, "--format=raw", "--cache="+d.store.cacheOf(path), "--discard=unmap", "--", path)
	if err != nil {
		raw.Close()
		return nil, err
	}
	s.raw = raw
	return s, nil
}

// anySize is larger than any disk.
const anySize = 1 << 60

// nothing is a disk that forgets what is written to it.
func nothing(size int64) string { return fmt.Sprintf("driver=null-co,read-zeroes=on,size=%d", size) }

// Discard returns a connection that acknowledges a mirror's writes and discards them.
func (d *Driver) Discard(ctx context.Context) (net.Conn, error) {
	conn, err := d.standIn(ctx, nothing(anySize))
	if err != nil {
		return nil, fmt.Errorf("discard mirror writes: %w", err)
	}
	return conn, nil
}

func (d *Driver) standIn(ctx context.Context, options string) (*served, error) {
	j, err := d.jail(ctx)
	if err != nil {
		return nil, err
	}
	return serveNBD(ctx, j, "--image-opts", "--discard=unmap", "--", options) // or a discard would do nothing, and be answered as one that is done
}

// serveNBD connects to QEMU's own server, which ends with the connection.
func serveNBD(ctx context.Context, j jail, args ...string) (*served, error) {
	dir, err := os.MkdirTemp("", "kilonova-nbd-") // a short name: a socket's path has little room
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // nobody needs the socket's name once it is connected
	s := &served{done: make(chan struct{})}
	socket := filepath.Join(dir, "s")
	s.cmd, err = j.command("qemu-nbd", append([]string{"--socket=" + socket, "--export-name=" + mirrorExport, fmt.Sprint("--shared=", nbdstream.MaxLanes+resync.Lanes+3)}, args...)...)
	if err == nil {
		err = j.give(dir)
	}
	if err == nil {
		s.cmd.Stderr = &s.complaint
		err = s.cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	go func() { defer close(s.done); s.ended = s.cmd.Wait() }()
	if s.Conn, err = s.connect(ctx, socket); err == nil {
		s.socket, err = os.OpenFile(socket, unix.O_PATH, 0)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Backlog returns a tracker for the requests of one connection between QEMU and qemu-nbd.
func (d *Driver) Backlog() virt.Backlog { return nbdstream.NewBacklog() }

// served is a connection to a program that writes a replica, and the program.
type served struct {
	net.Conn
	socket  *os.File // of the program, for a second connection
	raw     *os.File // synced before replies are returned; nil: the program syncs its writes itself
	replies nbdstream.Replies
	refuses bool // errors are what it is asked for
	forces  bool // each connection asks the program to sync its writes

	caches atomic.Bool // the program has answered a write that it had not synced

	watch *writeWatch // nil: nobody watches its writes

	cmd       *exec.Cmd
	complaint headOf
	done      chan struct{} // closed when the program has ended
	ended     error
	once      sync.Once
}

func (s *served) connect(ctx context.Context, socket string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
		if err == nil {
			return conn, nil
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ECONNREFUSED) {
			return nil, err
		}
		select {
		case <-s.done:
			return nil, fmt.Errorf("qemu-nbd exited: %w: %s", errors.Join(s.ended, errors.New("unexpected exit")), strings.TrimSpace(s.complaint.text()))
		case <-ctx.Done():
			return nil, fmt.Errorf("qemu-nbd did not start: %w", ctx.Err())
		case <-time.After(servePoll):
		}
	}
}

// Read returns the program's replies. Unless the connection is from Refuse, the first error reply
// closes it and is not forwarded: the source's QEMU would abandon the mirror and let the guest
// continue before the replica has been reported as out of date.
func (s *served) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if s.refuses {
		return n, err
	}
	durable, deferred, bad := s.replies.FeedWrites(p[:n])
	if deferred {
		s.caches.Store(true)
	}
	if bad == nil && durable && s.raw != nil {
		bad = syncData(s.raw)
	}
	if bad == nil && s.watch != nil {
		bad = s.watch.writes.Answered(p[:n], s.watch.written)
	}
	if bad != nil {
		s.Conn.Close()
		return 0, fmt.Errorf("write to the replica: %w", bad)
	}
	return n, err
}

// syncData calls fdatasync on a file that another goroutine may close meanwhile.
func syncData(f *os.File) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) { err = unix.Fdatasync(int(fd)) })
	return errors.Join(closed, err)
}

// Close stops the program. Unacknowledged writes may or may not have been applied.
func (s *served) Close() error {
	s.once.Do(func() {
		if s.Conn != nil {
			s.Conn.Close()
		}
		if s.caches.Load() {
			s.terminate()
		}
		_ = s.cmd.Process.Kill() // it has ended already, or does now
		<-s.done
		s.socket.Close()
		s.raw.Close()
		if s.watch != nil {
			s.watch.end()
		}
	})
	return nil
}

// terminate lets the program write and sync what it has in its caches. After the primary's death, nothing else has that.
func (s *served) terminate() {
	if s.cmd.Process.Signal(syscall.SIGTERM) == nil {
		select {
		case <-s.done:
		case <-time.After(terminateTimeout):
		}
	}
}

// headOf keeps the beginning of what a program says.
type headOf struct {
	mu   sync.Mutex
	kept bytes.Buffer
}

// Write keeps as many bytes as fit, and discards the rest.
func (h *headOf) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept.Write(p[:min(len(p), max(0, maxComplaint-h.kept.Len()))])
	return len(p), nil
}

func (h *headOf) text() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strconv.QuoteToASCII(h.kept.String())
}
