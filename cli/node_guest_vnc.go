package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/coder/websocket"
)

// serveVNC passes a graphical console on to one viewer. The console has no password, so it is offered
// on a UNIX socket of the user who ran the command, and not on a port that every local user reaches.
func (c consoleSession) serveVNC(ctx context.Context, server, url string) error {
	ws, err := c.dial(ctx, server, url)
	if err != nil {
		return err
	}
	defer ws.CloseNow()
	dir, err := os.MkdirTemp("", "kilonova-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "vnc")
	listener, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	defer listener.Close()
	if uid, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil {
		if err := errors.Join(os.Chmod(path, 0o600), os.Chown(path, uid, -1), os.Chmod(dir, 0o711)); err != nil {
			return err
		}
	}
	printLine(c.notes, "On your machine, run `ssh -N -L 5900:%s USER@THIS-HOST`, and open localhost:5900 in a VNC viewer.", path)
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	viewer, err := listener.Accept()
	if err != nil {
		return errors.Join(ctx.Err(), err)
	}
	defer viewer.Close()
	console, ended := websocket.NetConn(ctx, ws, websocket.MessageBinary), make(chan error, 2)
	go func() { _, err := io.Copy(console, viewer); ended <- err }()
	go func() { _, err := io.Copy(viewer, console); ended <- err }()
	return <-ended
}
