package clusterapi

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

func renderTunnel(t cluster.TunnelSettings) (port *int, vniRange string) {
	t = t.WithDefaults()
	return new(int(t.Port)), fmt.Sprintf("%d-%d", t.FirstVNI, t.LastVNI)
}

// gossipPort is node.GossipPort, which is the only other UDP port of a node.
const gossipPort = 7946

// changeTunnel returns the tunnel settings with the requested changes. Repeating the present values
// is no change, so it works during a rolling upgrade too.
func (s *Settings) changeTunnel(v *cluster.View) (cluster.TunnelSettings, error) {
	present := v.Settings().Tunnel
	next := present
	if port := s.TunnelPort; port != nil {
		if *port < 1 || *port > math.MaxUint16 {
			return next, badSetting("tunnel_port", "%d", "a UDP port from 1 through %d", *port, math.MaxUint16)
		}
		if *port == gossipPort {
			return next, cluster.Errorf(cluster.Invalid, "tunnel_port is %d, which the nodes use for gossip", *port)
		}
		next.Port = uint16(*port)
	}
	if s.VNIRange != "" {
		// Neutron's vni_ranges has a colon between the numbers.
		first, last, _ := strings.Cut(strings.Replace(s.VNIRange, ":", "-", 1), "-")
		next.FirstVNI, next.LastVNI = readVNI(first), readVNI(last)
		if next.FirstVNI == 0 || next.LastVNI < next.FirstVNI {
			return next, badSetting("vni_range", "%.40q", "FIRST-LAST, from %d through %d",
				s.VNIRange, cluster.FirstVNI, cluster.LastVNI)
		}
	}
	if err := s.changeEncryption(&next); err != nil {
		return next, err
	}
	if next.WithDefaults() == present.WithDefaults() {
		return present, nil
	}
	return next, nil
}

// readVNI returns 0 if the text is not a VNI that can be assigned.
func readVNI(text string) uint32 {
	vni, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil || vni > cluster.LastVNI {
		return 0
	}
	return uint32(vni)
}
