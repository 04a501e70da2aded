package fence

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/nftquery"
	"github.com/kilonova/kilonova/hostnet/spec"
)

var table = nftquery.Table{Family: unix.NFPROTO_BRIDGE, Name: "fence"}

// skeleton creates the table, and empties all of it but the set of silenced ports.
//
// A device's port may send only once it is in the set "allowed". A claim from the uplink is looked
// up by its MAC and by its address, and leads to the chain of the port that it concerns. The name
// of that chain holds the port's epoch, where the next daemon finds it.
var skeleton = fmt.Sprintf(`table bridge fence {
	set silenced { type ifname; size 65535; flags dynamic; }
	set allowed { type ifname; }
	map macs { type ether_addr : verdict; }
	map addresses { typeof %[1]s : verdict; }
	chain claims { }
	chain prerouting { type filter hook prerouting priority -400; policy accept; }
	chain forward { type filter hook forward priority -400; policy accept; }
}
flush table bridge fence
flush set bridge fence allowed
flush map bridge fence macs
flush map bridge fence addresses
table bridge fence {
	chain claims {
		iifname != %[2]q drop
		ether saddr vmap @macs
		%[1]s vmap @addresses
		drop
	}
	chain prerouting {
		ether type %#[3]x goto claims
		iifname %[2]q accept
		vlan type %#[3]x drop
		iifname @silenced drop
		iifname "%[4]s*" iifname != @allowed drop
	}
	chain forward {
		oifname @silenced drop
	}
}
`, addressField, spec.UplinkLink, claimEtherType, spec.DeviceLinkPrefix)

// The fields of a claim as nftables addresses them, in bits.
var (
	epochField   = fmt.Sprintf("@ll,%d,64", 8*epochOffset)
	addressField = fmt.Sprintf("@ll,%d,128", 8*addressOffset)
)

const epochInfix = "_epoch_"

func (h *holding) chain() string { return h.link + epochInfix + strconv.FormatUint(h.epoch, 10) }

// silencedLinks returns the ports that the kernel has silenced.
func silencedLinks(ns *netns.Namespace) (map[string]bool, error) {
	keys, err := table.Keys(ns, "silenced")
	links := make(map[string]bool, len(keys))
	for _, key := range keys {
		links[unix.ByteSliceToString(key)] = true
	}
	return links, err
}

// transaction is an nftables script that changes the table.
type transaction struct{ strings.Builder }

func (t *transaction) line(format string, args ...any) { fmt.Fprintf(t, format+"\n", args...) }

// reset starts from a table without ports, and returns the epochs of the ports that it has now.
func (t *transaction) reset(ns *netns.Namespace) (map[string]uint64, error) {
	chains, err := table.Chains(ns)
	if err != nil {
		return nil, err
	}
	t.WriteString(skeleton)
	epochs := map[string]uint64{}
	for _, chain := range chains {
		link, number, _ := strings.Cut(chain, epochInfix)
		if epoch, err := strconv.ParseUint(number, 10, 64); err == nil {
			epochs[link] = epoch
			t.line("delete chain bridge fence %s", chain)
		}
	}
	return epochs, nil
}

// change replaces one set of held ports and allowed links by another.
func (t *transaction) change(wasHeld, held map[string]*holding, wasAllowed, allowed map[string]bool) {
	for link, old := range wasHeld {
		if held[link] != old {
			t.release(old)
		}
		if held[link] == nil {
			t.unsilence(link) // the set must not grow for ever
		}
	}
	for link, h := range held {
		if wasHeld[link] != h {
			t.hold(h)
		}
	}
	for link := range wasAllowed {
		if !allowed[link] {
			t.line("delete element bridge fence allowed { %q }", link)
		}
	}
	for link := range allowed {
		if !wasAllowed[link] {
			t.line("add element bridge fence allowed { %q }", link)
		}
	}
}

func (t *transaction) hold(h *holding) {
	t.line("add chain bridge fence %s", h.chain())
	t.line("add rule bridge fence %s %s > %d add @silenced { %q }", h.chain(), epochField, h.epoch, h.link)
	t.line("add element bridge fence macs { %s : jump %s }", h.mac, h.chain())
	for _, a := range h.addresses {
		t.line("add element bridge fence addresses { 0x%x : jump %s }", a.As16(), h.chain())
	}
}

func (t *transaction) release(h *holding) {
	t.line("delete element bridge fence macs { %s }", h.mac)
	for _, a := range h.addresses {
		t.line("delete element bridge fence addresses { 0x%x }", a.As16())
	}
	t.line("flush chain bridge fence %s", h.chain())
	t.line("delete chain bridge fence %s", h.chain())
}

// unsilence adds the element first, because deleting one that does not exist is an error.
func (t *transaction) unsilence(link string) {
	t.line("add element bridge fence silenced { %q }", link)
	t.line("delete element bridge fence silenced { %q }", link)
}
