package fence

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// Announce tells the neighbours on a link of the calling thread's namespace that an address is at
// a MAC, with a gratuitous ARP or an unsolicited neighbour advertisement.
func Announce(link int, mac spec.MAC, address netip.Addr) error {
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("open packet socket: %w", err)
	}
	w := wire{socket: socket, isOpen: true}
	defer w.close()
	if address.Is4() {
		return w.send(link, [][]byte{gratuitousARP(mac, address)})
	}
	return w.send(link, [][]byte{neighborAdvertisement(mac, address, false)})
}
