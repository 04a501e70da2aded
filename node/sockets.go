package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kilonova/kilonova/virt"
)

// SocketPath is the UNIX socket on which a node serves its own machine.
func SocketPath(dataDir string) string { return filepath.Join(dataDir, socketFile) }

// listenLocal opens the socket for root alone. A socket that an earlier process left is replaced: the directory's lock
// says that it does not run any more. Linux gives the file the mode that the socket had before it was bound, so at no time
// can anybody else connect, whatever the umask. It needs no block of the disk, which may be full.
func (d *dataDir) listenLocal() (net.Listener, error) {
	path, name := d.file(socketFile), d.file(".socket")
	if len(path) > virt.MaxSocketPath {
		return nil, fmt.Errorf("open the local socket: %s is too long for a socket path: choose a shorter --data-dir", path)
	}
	if err := os.RemoveAll(name); err != nil {
		return nil, fmt.Errorf("open the local socket: %w", err)
	}
	private := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) { err = syscall.Fchmod(int(fd), 0o600) })
		return errors.Join(failed, err)
	}}
	opened, err := private.Listen(context.Background(), "unix", name)
	if err != nil {
		return nil, fmt.Errorf("open the local socket: %w", err)
	}
	l := opened.(*net.UnixListener)
	l.SetUnlinkOnClose(false) // it has another name by then, and the next process replaces it
	if err := os.Rename(name, path); err != nil {
		l.Close()
		return nil, fmt.Errorf("open the local socket: %w", err)
	}
	return &localListener{UnixListener: l, path: path}, nil
}

// localListener removes its socket when it is closed.
type localListener struct {
	*net.UnixListener
	path string
}

// Close ends a waiting Accept. Closing twice is the same as once.
func (l *localListener) Close() error {
	if err := l.UnixListener.Close(); err != nil {
		return err
	}
	if err := os.Remove(l.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the local socket: %w", err)
	}
	return nil
}
