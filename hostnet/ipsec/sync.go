package ipsec

import (
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

const (
	// requestID marks the SAs of this package, and policyPriority its policies. Those come before the
	// policies of package vswitch, and after an operator's.
	requestID      = 0x6b6e0001
	policyPriority = 0x7fff6b6d

	replayWindow = 4096 // packets; the queues of a NIC reorder them

	keyLength = 32 + 4 // bytes; see derive
)

// ErrNoESP says that the kernel cannot encrypt tunnels.
var ErrNoESP = errors.New("the kernel lacks ESP or AES-GCM (modules esp4, esp6, xfrm_user and gcm)")

// KernelLacksESP reports whether the kernel refuses an SA for tunnels of an IP version. It adds one
// from and to the loopback address, which no policy uses. Without root it cannot tell, and says no.
func KernelLacksESP(ipv6 bool) bool {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if ipv6 {
		loopback = netip.IPv6Loopback()
	}
	key := make([]byte, keyLength)
	rand.Read(key) // It never fails.
	entry := association{loopback, loopback, requestID}.entry(key)
	entry.Reqid, entry.Limits.TimeHard = 0, 5 // The kernel removes it after so many seconds.
	err := netlink.XfrmStateAdd(entry)
	if err == nil {
		_ = netlink.XfrmStateDel(entry)
	}
	return errors.Is(explain(err), ErrNoESP)
}

// HasKeys reports whether a host has any SA that Sync made.
func HasKeys(host *netns.Namespace) (has bool, err error) {
	err = host.Do(func() error {
		all, err := listAssociations()
		has = len(all) > 0
		return err
	})
	return has, err
}

// Sync makes the host's SAs and policies match. It adds before it removes, so no packet is lost. The
// policies are added even if an SA fails: the host then drops packets, and sends none in plain text.
func Sync(host *netns.Namespace, want Tunnels) error {
	return host.Do(func() error {
		haveSAs, err := listAssociations()
		if err != nil {
			return err
		}
		havePolicies, err := listPolicies()
		if err != nil {
			return err
		}
		wantSAs, wantPolicies := want.associations(), want.policies()
		note := func(action string, failure error) {
			if failure != nil && err == nil {
				err = fmt.Errorf("%s: %w", action, explain(failure))
			}
		}
		for a, key := range wantSAs {
			if !haveSAs[a] {
				note("add an IPsec key", netlink.XfrmStateAdd(a.entry(key)))
			}
		}
		for p := range wantPolicies {
			if !havePolicies[p] {
				note("add an IPsec policy", netlink.XfrmPolicyAdd(p.entry()))
			}
		}
		for p := range havePolicies {
			if !wantPolicies[p] {
				note("remove an IPsec policy", netlink.XfrmPolicyDel(p.entry()))
			}
		}
		for a := range haveSAs {
			if wantSAs[a] == nil {
				note("remove an IPsec key", netlink.XfrmStateDel(a.entry(nil)))
			}
		}
		return err
	})
}

func explain(err error) error {
	if errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("%w: %w", ErrNoESP, err)
	}
	return err
}

func addressOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// listAssociations leaves out the placeholders that the kernel makes for packets that have no SA.
func listAssociations() (map[association]bool, error) {
	entries, err := netns.Dump(func() ([]netlink.XfrmState, error) { return netlink.XfrmStateList(netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list IPsec keys: %w", explain(err))
	}
	all := map[association]bool{}
	for _, e := range entries {
		if e.Reqid == requestID && e.Spi != 0 {
			all[association{addressOf(e.Src), addressOf(e.Dst), uint32(e.Spi)}] = true
		}
	}
	return all, nil
}

func listPolicies() (map[policy]bool, error) {
	entries, err := netns.Dump(func() ([]netlink.XfrmPolicy, error) { return netlink.XfrmPolicyList(netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list IPsec policies: %w", err)
	}
	all := map[policy]bool{}
	for _, e := range entries {
		if e.Priority == policyPriority {
			p := policy{from: addressOf(e.Src.IP), to: addressOf(e.Dst.IP), port: e.DstPort, inbound: e.Dir == netlink.XFRM_DIR_IN}
			if e.Mark != nil {
				p.mark = e.Mark.Value
			}
			all[p] = true
		}
	}
	return all, nil
}

// entry uses extended sequence numbers, because a busy tunnel sends 2³² packets in an hour.
func (a association) entry(key []byte) *netlink.XfrmState {
	return &netlink.XfrmState{
		Src: a.from.AsSlice(), Dst: a.to.AsSlice(), Spi: int(a.spi), Reqid: requestID,
		Proto: netlink.XFRM_PROTO_ESP, Mode: netlink.XFRM_MODE_TRANSPORT, ESN: true, ReplayWindow: replayWindow,
		Aead: &netlink.XfrmStateAlgo{Name: "rfc4106(gcm(aes))", Key: key, ICVLen: 128},
	}
}

func (p policy) entry() *netlink.XfrmPolicy {
	e := &netlink.XfrmPolicy{
		Dir: netlink.XFRM_DIR_OUT, Src: netlink.NewIPNet(p.from.AsSlice()), Dst: netlink.NewIPNet(p.to.AsSlice()),
		Proto: unix.IPPROTO_UDP, DstPort: p.port, Priority: policyPriority,
		Tmpls: []netlink.XfrmPolicyTmpl{{
			Src: p.from.AsSlice(), Dst: p.to.AsSlice(), Reqid: requestID, Proto: netlink.XFRM_PROTO_ESP, Mode: netlink.XFRM_MODE_TRANSPORT,
		}},
	}
	if p.inbound {
		e.Dir = netlink.XFRM_DIR_IN
	}
	if p.mark != 0 {
		e.Mark = &netlink.XfrmMark{Value: p.mark, Mask: math.MaxUint32}
	}
	return e
}
