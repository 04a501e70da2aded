// Package nftquery reads nftables objects over netlink, which costs far less than running nft.
//
// A table that does not exist has no chains and no elements. The functions need root, and are safe
// for concurrent use.
package nftquery

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// Table is an nftables table.
type Table struct {
	Family uint8 // such as unix.NFPROTO_BRIDGE
	Name   string
}

// Chains returns the names of the table's chains.
func (t Table) Chains(ns *netns.Namespace) ([]string, error) {
	messages, err := t.dump(ns, unix.NFT_MSG_GETCHAIN)
	var names []string
	for _, m := range messages {
		tables, chains := find(m, unix.NFTA_CHAIN_TABLE), find(m, unix.NFTA_CHAIN_NAME)
		if len(tables) == 1 && len(chains) == 1 && unix.ByteSliceToString(tables[0]) == t.Name {
			names = append(names, unix.ByteSliceToString(chains[0]))
		}
	}
	return names, err
}

// Keys returns the keys of a set's elements, in the kernel's encoding.
func (t Table) Keys(ns *netns.Namespace, set string) ([][]byte, error) {
	messages, err := t.dump(ns, unix.NFT_MSG_GETSETELEM,
		nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_TABLE, nl.ZeroTerminated(t.Name)),
		nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_SET, nl.ZeroTerminated(set)))
	var keys [][]byte
	for _, m := range messages {
		keys = append(keys, find(m, unix.NFTA_SET_ELEM_LIST_ELEMENTS, unix.NFTA_LIST_ELEM, unix.NFTA_SET_ELEM_KEY, unix.NFTA_DATA_VALUE)...)
	}
	return keys, err
}

// dump returns the attributes of each object of a kind.
func (t Table) dump(ns *netns.Namespace, kind int, selectors ...*nl.RtAttr) (messages [][]byte, err error) {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|kind, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: t.Family, Version: nl.NFNETLINK_V0})
	for _, selector := range selectors {
		request.AddData(selector)
	}
	messages, err = ns.Execute(unix.NETLINK_NETFILTER, request)
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read nftables table %s in %s: %w", t.Name, ns.Name(), err)
	}
	for i, m := range messages {
		messages[i] = m[min(nl.SizeofNfgenmsg, len(m)):]
	}
	return messages, nil
}

// find returns the values at a path of nested attribute types.
func find(data []byte, path ...uint16) [][]byte {
	if len(path) == 0 {
		return [][]byte{data}
	}
	attributes, _ := nl.ParseRouteAttr(data) // the kernel wrote them
	var values [][]byte
	for _, a := range attributes {
		if a.Attr.Type&nl.NLA_TYPE_MASK == path[0] {
			values = append(values, find(a.Value, path[1:]...)...)
		}
	}
	return values
}
