package peernet

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/freebind"
	"github.com/kilonova/kilonova/node/links"
)

// ListenOnLinks is Listen for a node with a data address. It also succeeds if the host does not
// have one of the addresses yet.
func ListenOnLinks(addresses [2]string, network *links.Network, c *Credentials, trust Trust, log *slog.Logger) (*Port, error) {
	management, err := freebind.TCP(addresses[links.Management])
	if err != nil {
		return nil, err
	}
	data, err := freebind.TCP(addresses[links.Data])
	if err != nil {
		management.Close()
		return nil, err
	}
	return newPort([]net.Listener{management, data}, network, c, trust, log), nil
}

// LinkDialer returns the dialer of a node with a data address.
func (c *Credentials) LinkDialer(data netip.Addr, trust Trust) links.Dialer {
	return func(ctx context.Context, over links.Link, address string, node cluster.NodeID, protos ...string) (links.Carrier, error) {
		d := net.Dialer{KeepAlive: keepAlive}
		if over == links.Data {
			d.LocalAddr = &net.TCPAddr{IP: data.AsSlice()} // so that the answers take the data link too
		}
		if len(protos) == 1 {
			d.Timeout = links.ConnectTimeout
		}
		conn, err := c.dial(ctx, &d, address, protos, node, trust)
		if err != nil {
			return links.Carrier{}, err
		}
		return carrierOf(conn), nil
	}
}

// carrierOf describes a connection that Credentials.keep has returned.
func carrierOf(kept net.Conn) links.Carrier {
	live := kept.(*liveConn)
	secured := live.Conn.(*batchedConn)
	return links.Carrier{
		Conn: live, TCP: secured.wire.Conn.(*net.TCPConn), Node: live.node, Proto: secured.ConnectionState().NegotiatedProtocol,
	}
}
