package fetch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

// metadataServices are the addresses of cloud providers' metadata services that are not link-local:
// those of Azure, Alibaba, Oracle, Amazon and Google.
var metadataServices = prefixes("168.63.129.16/32", "100.100.100.200/32", "192.0.0.192/32", "fd00:ec2::254/128", "fd20:ce::254/128")

// WithServicePorts returns a client that does not take these ports of a node for a mail server.
func (c *Client) WithServicePorts(ports ...uint16) *Client {
	with := *c
	with.servicePorts = ports
	return &with
}

// DialMail connects to a mail server at HOST:PORT. Unlike a web server, it may have a private or a
// loopback address and any port: only administrators name one, and an SMTP client sends no command
// before the server has greeted it.
func (c *Client) DialMail(ctx context.Context, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: dialTimeout, Control: func(_, to string, _ syscall.RawConn) error { return c.mayDialMail(to) }}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if refusal, ok := errors.AsType[refusal](err); ok {
		return nil, refusal
	}
	return conn, bare(err)
}

func (c *Client) mayDialMail(address string) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("check address: %w", err)
	}
	switch ip := to.Addr().Unmap().WithZone(""); {
	case !ip.IsGlobalUnicast() && !ip.IsLoopback(), slices.ContainsFunc(metadataServices, func(p netip.Prefix) bool { return p.Contains(ip) }):
		return refusal("its address is link-local, is not unicast, or belongs to a metadata service")
	case slices.Contains(c.servicePorts, to.Port()) && (ip.IsLoopback() || c.ours(ip)):
		return refusal("its port belongs to a service of a node")
	}
	return nil
}
