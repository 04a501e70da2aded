package ipsec

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"net/netip"
)

// Endpoint is one end of a tunnel.
type Endpoint struct {
	Address netip.Addr
	Number  int64  // unique in the cluster
	Epoch   uint64 // see the package's documentation
}

// Key is a secret that all hosts share.
type Key struct {
	Number uint64 // not 0
	Secret []byte
}

// Tunnels says how a host treats its VXLAN packets. The zero value is plain text.
type Tunnels struct {
	Self     Endpoint
	Peers    []Endpoint // of the same IP version
	Port     int
	Keys     []Key  // that it accepts, oldest first
	Send     uint64 // the number of the key that it sends with; 0: it sends plain text
	Required bool   // it drops plain text

	// ProbeMark, unless it is 0, has the packets with this mark encrypted although Send is 0.
	ProbeMark uint32
}

// association identifies an SA.
type association struct {
	from, to netip.Addr
	spi      uint32
}

// policy demands ESP for the packets from one address to a UDP port of another.
type policy struct {
	from, to netip.Addr
	port     int
	inbound  bool
	mark     uint32 // that the packets have; 0: any
}

// associations returns a host's SAs and their keys. The kernel chooses among those to one peer, so
// there is only one. It exists before it is used, and stays while the host sends plain text, because
// a new one with the same key would repeat sequence numbers.
func (t Tunnels) associations() map[association][]byte {
	all := map[association][]byte{}
	for i, key := range t.Keys {
		for _, peer := range t.Peers {
			all[identify(key, peer, t.Self)] = derive(key, peer, t.Self)
			if key.Number == t.Send || t.Send == 0 && i == len(t.Keys)-1 {
				all[identify(key, t.Self, peer)] = derive(key, t.Self, peer)
			}
		}
	}
	return all
}

// identify builds the SPI from counters. Hashes would collide too often among hundreds of hosts.
func identify(key Key, from, to Endpoint) association {
	spi := 1<<31 | uint32(from.Number)%(1<<13)<<18 | uint32(key.Number)%(1<<8)<<10 | uint32(from.Epoch)%(1<<5)<<5 | uint32(to.Epoch)%(1<<5)
	return association{from.Address, to.Address, spi}
}

// derive returns an AES-256 key followed by the salt of RFC 4106. Both ends must agree on the text,
// also across releases.
func derive(key Key, from, to Endpoint) []byte {
	info := fmt.Sprintf("kilonova tunnel %d from %d %s %d to %d %s %d", key.Number, from.Number, from.Address, from.Epoch, to.Number, to.Address, to.Epoch)
	material, err := hkdf.Key(sha256.New, key.Secret, nil, info, keyLength)
	if err != nil {
		panic(err) // only for a length that HKDF cannot give
	}
	return material
}

func (t Tunnels) policies() map[policy]bool {
	all := map[policy]bool{}
	if t.Required { // IPv6 accepts a packet from another machine that has this host's address as its source.
		all[policy{t.Self.Address, t.Self.Address, t.Port, true, 0}] = true
	}
	for _, peer := range t.Peers {
		if t.Send != 0 {
			all[policy{t.Self.Address, peer.Address, t.Port, false, 0}] = true
		} else if t.ProbeMark != 0 {
			all[policy{t.Self.Address, peer.Address, t.Port, false, t.ProbeMark}] = true
		}
		if t.Required {
			all[policy{peer.Address, t.Self.Address, t.Port, true, 0}] = true
		}
	}
	return all
}
