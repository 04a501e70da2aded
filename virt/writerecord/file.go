package writerecord

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
)

const (
	sectorBytes   = 512
	payloadBytes  = sectorBytes - crc32.Size
	sectorRegions = payloadBytes * 8

	formatVersion = 1
)

var errTorn = errors.New("the record is damaged")

// header is the payload of the first sector. The bits follow in the others.
type header struct {
	Version  uint32
	Seed     uint32            // of the checksums, so that no sector of another record fits
	Label    [sha256.Size]byte // the hash of what the record is about
	Size     int64             // of the disk, in bytes
	Until    int64             // in Unix nanoseconds: a later change of the disk was not recorded
	Complete bool              // the copies are equal outside the marked regions
	Written  int64             // in Unix nanoseconds: the disk was durably modified this late; 0 in records of 0.4.0
}

func (h header) sectors() int64 { return 2 + h.Size/regionBytes/sectorRegions }

func (h header) checksum(index int64, sector []byte) uint32 {
	return crc32.Update(h.Seed+uint32(index), crc32.IEEETable, sector[:payloadBytes])
}

// seal completes one sector of a file's content, and returns a copy of it.
func (h header) seal(content []byte, index int64) []byte {
	sector := content[index*sectorBytes:][:sectorBytes]
	if index == 0 {
		_, _ = binary.Encode(sector, binary.BigEndian, h) // It fits.
	}
	binary.BigEndian.PutUint32(sector[payloadBytes:], h.checksum(index, sector))
	return bytes.Clone(sector)
}

// verify returns the header of a file whose every sector is intact.
func verify(content []byte) (h header, err error) {
	_, err = binary.Decode(content, binary.BigEndian, &h)
	if err != nil || h.Version != formatVersion || h.Size < 0 || int64(len(content)) != h.sectors()*sectorBytes {
		return h, errTorn
	}
	for i := range h.sectors() {
		if sector := content[i*sectorBytes:]; binary.BigEndian.Uint32(sector[payloadBytes:]) != h.checksum(i, sector) {
			return h, errTorn
		}
	}
	return h, nil
}

// bitOf locates a region in the file.
func bitOf(region int64) (offset int64, mask byte) {
	return (1+region/sectorRegions)*sectorBytes + region%sectorRegions/8, 1 << (region % 8)
}
