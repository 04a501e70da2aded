package probe

import (
	"context"
	"fmt"
	"net"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// Listen opens a TCP port inside the probe tunnel, which only the cluster's hosts can reach. The
// tunnel exists while a Prober checks a plan with an MTU.
func Listen(dir *netns.Dir, self Host) (l net.Listener, err error) {
	err = inNamespace(dir, func() (err error) {
		l, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: self.address()})
		return err
	})
	return l, err
}

// Dial connects to a port that Listen has opened on another host.
func Dial(ctx context.Context, dir *netns.Dir, peer Host, port int) (conn net.Conn, err error) {
	err = inNamespace(dir, func() (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp4", (&net.TCPAddr{IP: peer.address(), Port: port}).String())
		return err
	})
	return conn, err
}

func inNamespace(dir *netns.Dir, f func() error) error {
	ns, err := dir.Get(namespace)
	if err != nil {
		return fmt.Errorf("find the probe tunnel: %w", err)
	}
	return ns.Do(f)
}
