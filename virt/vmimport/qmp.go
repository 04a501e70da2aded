package vmimport

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
)

const qmpTimeout = time.Minute

type qmpObject map[string]any

// qemuVersion is the result of query-version.
type qemuVersion struct{ QEMU struct{ Major, Minor int } }

// checkIOThreads is for a machine that has I/O threads. An older QEMU, such as Debian 12's, ends an
// NBD connection in such a thread, and then fails an assertion in nbd_blockdev_client_closed.
func (v qemuVersion) checkIOThreads() error {
	if v.QEMU.Major < 9 {
		return fmt.Errorf("its QEMU %d.%d could crash, because it has I/O threads; restart it without them, or on QEMU 9.0 or later", v.QEMU.Major, v.QEMU.Minor)
	}
	return nil
}

// qmp runs one command on a QEMU's monitor, and decodes its result into a pointer unless that is
// nil. The monitor serves one client at a time, so the connection is not kept.
func qmp(ctx context.Context, socket, command string, arguments qmpObject, into any) error {
	ctx, cancel := context.WithTimeout(ctx, qmpTimeout)
	defer cancel()
	conn, err := dialBusy(ctx, socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	request := qmpObject{"execute": command}
	if arguments != nil {
		request["arguments"] = arguments
	}
	var reply struct {
		ID     any
		Return json.RawMessage
		Error  *struct{ Desc string }
	}
	in := json.NewDecoder(conn)
	for _, r := range []qmpObject{{"execute": "qmp_capabilities"}, request} {
		r["id"] = rand.Text() // Events, and answers to an earlier client, may come first.
		for err = json.NewEncoder(conn).Encode(r); err == nil && reply.ID != r["id"]; {
			reply.Error = nil
			err = in.Decode(&reply)
		}
		if err != nil {
			return fmt.Errorf("send %s to QEMU: %w", command, err)
		} else if reply.Error != nil {
			return fmt.Errorf("QEMU refused %s: %s", command, reply.Error.Desc)
		}
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(reply.Return, into)
}

// dialBusy connects to a UNIX socket, and waits while its queue is full.
func dialBusy(ctx context.Context, socket string) (net.Conn, error) {
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
		if !errors.Is(err, syscall.EAGAIN) || !backoff.Sleep(ctx, pollEvery/10) {
			return conn, err
		}
	}
}
