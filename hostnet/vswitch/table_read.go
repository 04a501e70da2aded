package vswitch

import (
	"encoding/binary"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// readRuleset returns the names of the chains and sets that a network's tables have in the kernel.
func readRuleset(ns *netns.Namespace) (r ruleset, err error) {
	if r.filter, err = readTable(ns, unix.NFPROTO_BRIDGE); err != nil {
		return r, err
	}
	r.tracking, err = readTable(ns, unix.NFPROTO_INET)
	return r, err
}

func readTable(ns *netns.Namespace, family uint8) (*table, error) {
	chains, err := listObjects(ns, family, tableName, unix.NFT_MSG_GETCHAIN)
	if err != nil || len(chains) == 0 {
		return nil, err
	}
	t := newTable()
	t.namesOnly = true
	for _, c := range chains {
		t.chain(unix.ByteSliceToString(c[unix.NFTA_CHAIN_NAME]))
	}
	sets, err := listObjects(ns, family, tableName, unix.NFT_MSG_GETSET)
	for _, s := range sets {
		var flags uint32
		if value := s[unix.NFTA_SET_FLAGS]; len(value) == 4 {
			flags = binary.BigEndian.Uint32(value)
		}
		if flags&unix.NFT_SET_ANONYMOUS == 0 {
			t.sets[unix.ByteSliceToString(s[unix.NFTA_SET_NAME])] = &set{isMap: flags&unix.NFT_SET_MAP != 0}
		}
	}
	return t, err
}

// object is the netlink attributes of a table, chain, set or rule.
type object map[uint16][]byte

// listObjects returns the objects of one kind in a table. It is much faster than running nft.
func listObjects(ns *netns.Namespace, family uint8, table string, request int) ([]object, error) {
	const tableAttribute = 1 // the same for all kinds
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|request, unix.NLM_F_DUMP)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: unix.NFNETLINK_V0})
	if request == unix.NFT_MSG_GETRULE { // a host's firewall can have very many
		req.AddData(nl.NewRtAttr(tableAttribute, nl.ZeroTerminated(table)))
	}
	replies, err := ns.Execute(unix.NETLINK_NETFILTER, req)
	if err != nil {
		return nil, fmt.Errorf("read nftables table %s: %w", table, err)
	}
	var objects []object
	for _, reply := range replies {
		attrs, err := nl.ParseRouteAttr(reply[min(nl.SizeofNfgenmsg, len(reply)):])
		if err != nil {
			return nil, fmt.Errorf("read nftables table %s: %w", table, err)
		}
		o := object{}
		for _, a := range attrs {
			o[a.Attr.Type&nl.NLA_TYPE_MASK] = a.Value
		}
		if unix.ByteSliceToString(o[tableAttribute]) == table {
			objects = append(objects, o)
		}
	}
	return objects, nil
}
