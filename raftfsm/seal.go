package raftfsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// A stored entry carries a seal in Log.Extensions, which never leaves this disk: a version byte, the CRC-32C of
// everything that matters in the entry, the commit index that was known when it was written, and the CRC-32C in the seal of the entry before; 0
// when there is none. bbolt's pages have no checksums, and a flipped bit in an entry may well decode to another valid command.
const (
	sealVersion = 2
	sealLen     = 1 + 4 + 8 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sealed is what a seal says.
type sealed struct {
	commit uint64 // index that was known to be committed
	sum    uint32 // of the entry and the seal
	prev   uint32 // sum of the entry before
}

// seal makes the Extensions of an entry.
func seal(l *raft.Log, commit uint64, prev uint32) []byte {
	b := make([]byte, sealLen)
	b[0] = sealVersion
	binary.LittleEndian.PutUint64(b[5:], commit)
	binary.LittleEndian.PutUint32(b[13:], prev)
	binary.LittleEndian.PutUint32(b[1:], sum(l, b))
	return b
}

// sealSum is the checksum in a seal.
func sealSum(b []byte) uint32 { return binary.LittleEndian.Uint32(b[1:]) }

// unseal checks an entry against its seal, takes the seal off, and returns what is in it.
func unseal(l *raft.Log) (sealed, error) {
	b := l.Extensions
	if len(b) != sealLen || b[0] != sealVersion {
		return sealed{}, fmt.Errorf("%w: it has no checksum record of version %d", errCorrupt, sealVersion)
	}
	if sealSum(b) != sum(l, b) {
		return sealed{}, fmt.Errorf("%w: its checksum does not match", errCorrupt)
	}
	l.Extensions = nil
	return sealed{sum: sealSum(b), commit: binary.LittleEndian.Uint64(b[5:]), prev: binary.LittleEndian.Uint32(b[13:])}, nil
}

// sum is the checksum of an entry and of what else is in its seal.
func sum(l *raft.Log, seal []byte) uint32 {
	var head [17]byte
	head[0] = byte(l.Type)
	binary.LittleEndian.PutUint64(head[1:], l.Index)
	binary.LittleEndian.PutUint64(head[9:], l.Term)
	c := crc32.Update(0, castagnoli, head[:])
	c = crc32.Update(c, castagnoli, seal[5:])
	return crc32.Update(c, castagnoli, l.Data)
}
