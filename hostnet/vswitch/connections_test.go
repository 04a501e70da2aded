package vswitch

import (
	"net/netip"
	"testing"

	"github.com/ti-mo/conntrack"
)

func udpFlow(port uint16, timeout uint32) conntrack.Flow {
	return conntrack.NewFlow(17, conntrack.StatusSeenReply, netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), port, 53, timeout, 0)
}

// A guest has more connections than the limit. The export keeps those that live longest.
func TestEncodeConnections_KeepsTheLongestLived(t *testing.T) {
	var flows []conntrack.Flow
	for i := range maxConnections + 10 {
		flows = append(flows, udpFlow(uint16(i), uint32(i+1)))
	}
	data, err := encodeConnections(flows)
	if err != nil || len(data) >= 1<<20 {
		t.Fatalf("the export has %d bytes: %v", len(data), err)
	}
	connections, err := decodeConnections(data)
	if err != nil || len(connections) != maxConnections {
		t.Fatalf("the export has %d connections: %v", len(connections), err)
	}
	if last := connections[maxConnections-1].flow(); last.TupleOrig != flows[10].TupleOrig || last.Timeout != 11 {
		t.Errorf("the last connection is %+v", last)
	}
	for name, bad := range map[string][]byte{"too long": append(data, data[1:]...), "truncated": data[:20], "of another version": {2}} {
		if _, err := decodeConnections(bad); err == nil {
			t.Errorf("data that is %s was accepted", name)
		}
	}
}

func FuzzDecodeConnections(f *testing.F) {
	seed, _ := encodeConnections([]conntrack.Flow{udpFlow(1, 30)})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		connections, _ := decodeConnections(data)
		for _, c := range connections {
			if ip := c.flow().TupleOrig.IP; ip.SourceAddress.Is4() != ip.DestinationAddress.Is4() {
				t.Errorf("a connection mixes %s and %s", ip.SourceAddress, ip.DestinationAddress)
			}
		}
	})
}
