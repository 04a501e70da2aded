package gossip

import "testing"

func TestAnnouncer_OnlyLevelsOfLoadMayWait(t *testing.T) {
	n, err := newAnnouncer(Advert{})
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		load   Load
		urgent int
	}{{Load{IOPressure: 90}, 0}, {Load{IOPressure: 90, DiskFull: true}, 1}} {
		if err := n.set(Advert{Load: x.load}); err != nil || len(n.wake) != 1 || len(n.urgent) != x.urgent {
			t.Errorf("after %+v: %v, %d wake-ups, %d urgent", x.load, err, len(n.wake), len(n.urgent))
		}
	}
}
