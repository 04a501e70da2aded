package nbdstream

import (
	"encoding/binary"
	"net"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// Durable returns a connection on which a server that caches writes syncs each one before it answers, unless
// IsDeferred allows otherwise. Nothing may have been sent on conn yet.
func Durable(conn net.Conn) net.Conn { return &durableConn{Conn: conn, requests: splitRequests()} }

type durableConn struct {
	net.Conn
	requests splitter
	head     [cookieBegins]byte
}

func (c *durableConn) Write(piece []byte) (int, error) {
	err := c.requests.forward(piece, func(m message) error {
		parts := net.Buffers{m}
		if m.changesDisk() && !IsDeferred(m.cookie()) {
			copy(c.head[:], m)
			binary.BigEndian.PutUint16(c.head[magicBytes:], m.flags()|wire.CmdFlagFUA)
			parts = net.Buffers{c.head[:], m[len(c.head):]}
		}
		_, err := parts.WriteTo(c.Conn)
		return err
	}, c.Conn)
	if err != nil {
		return 0, err
	}
	return len(piece), nil
}

// FeedWrites is Feed, and also reports whether the piece completes replies that promise a sync, and others.
func (a *Replies) FeedWrites(p []byte) (durable, deferred bool, err error) {
	a.each = func(cookie uint64) {
		durable, deferred = durable || !IsDeferred(cookie), deferred || IsDeferred(cookie)
	}
	err = a.Feed(p)
	return durable, deferred, err
}
