package usage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// histories are by instance. The host's has the empty ID.
type histories map[cluster.InstanceID]*history

// of returns a history, which it creates if needed.
func (all histories) of(id cluster.InstanceID) *history {
	all[id] = all.orEmpty(id)
	return all[id]
}

// orEmpty returns a history, or an empty one that it does not keep.
func (all histories) orEmpty(id cluster.InstanceID) *history {
	if h := all[id]; h != nil {
		return h
	}
	return &history{}
}

// A format encodes histories, in files and between nodes. After its magic, each history follows as
// the length of its ID in one byte, the ID, and a timeline for each span. A timeline is its first
// slot (64 bits), its number of points (16), its sums and its weights (32 for each series), and the
// points. The CRC-32 of all that comes last. Numbers are little-endian.
type format struct {
	magic         string
	spans, series int // how many of the first ones it has
}

var (
	currentFormat = format{"kilonova usage 4\n", len(spans), seriesCount}

	// latencyFormat is that of 0.6.0, without the series that explain a slow guest.
	latencyFormat = format{"kilonova usage 3\n", len(spans), flushIOPS}

	// yearFormat is that of 0.4.0, without IOPS and latency. Capacities need no other.
	yearFormat = format{"kilonova usage 2\n", len(spans), readIOPS}

	// weekFormat is that of 0.3.0 and earlier.
	weekFormat = format{"kilonova usage 1\n", weekSpan + 1, readIOPS}

	formats = [...]format{currentFormat, latencyFormat, yearFormat, weekFormat}
)

var order = binary.LittleEndian

func (f format) timelineBytes(points int) int { return 8 + 2 + (4+4+2*points)*f.series }

func (f format) encode(all histories) []byte {
	size := len(f.magic) + crc32.Size
	for id, h := range all {
		size += 1 + len(id)
		for i := range f.spans {
			size += f.timelineBytes(len(h[i].points))
		}
	}
	b := append(make([]byte, 0, size), f.magic...)
	for id, h := range all {
		b = append(append(b, byte(len(id))), id...)
		for i := range f.spans {
			t := &h[i]
			b = order.AppendUint16(order.AppendUint64(b, uint64(t.first)), uint16(len(t.points)))
			for _, v := range slices.Concat(t.sums[:f.series], t.weights[:f.series]) {
				b = order.AppendUint32(b, math.Float32bits(v))
			}
			for _, p := range t.points {
				for _, v := range p[:f.series] {
					b = order.AppendUint16(b, uint16(v))
				}
			}
		}
	}
	return order.AppendUint32(b, crc32.ChecksumIEEE(b))
}

var errMalformed = errors.New("a history is malformed")

func decodeHistories(b []byte) (histories, error) {
	end := len(b) - crc32.Size
	at := slices.IndexFunc(formats[:], func(f format) bool { return end >= len(f.magic) && bytes.HasPrefix(b, []byte(f.magic)) })
	if at < 0 {
		return nil, errors.New("the format is unknown")
	}
	if crc32.ChecksumIEEE(b[:end]) != order.Uint32(b[end:]) {
		return nil, errors.New("the checksum is wrong")
	}
	all, f := histories{}, formats[at]
	for b = b[len(f.magic):end]; len(b) > 0; {
		n := 1 + int(b[0])
		if len(b) < n {
			return nil, errMalformed
		}
		h := &history{}
		all[cluster.InstanceID(b[1:n])], b = h, b[n:]
		for i, sp := range spans[:f.spans] {
			var ok bool
			if b, ok = h[i].load(b, sp, f); !ok {
				return nil, errMalformed
			}
		}
		if f == weekFormat {
			h.extendWeek()
		}
	}
	return all, nil
}

// load reads a timeline from the start of b, and returns the rest.
func (t *timeline) load(b []byte, sp span, f format) (rest []byte, ok bool) {
	if len(b) < f.timelineBytes(0) {
		return nil, false
	}
	first, points := order.Uint64(b), int(order.Uint16(b[8:]))
	if first > math.MaxInt32 || int64(points) > sp.steps || len(b) < f.timelineBytes(points) {
		return nil, false
	}
	*t, b = timeline{first: int64(first), points: make([]point, points)}, b[10:]
	for _, numbers := range [][]float32{t.sums[:f.series], t.weights[:f.series]} {
		for i := range numbers {
			if numbers[i], b = math.Float32frombits(order.Uint32(b)), b[4:]; !(numbers[i] >= 0) { // also NaN
				return nil, false
			}
		}
	}
	for i := range t.points {
		for series := range f.series {
			t.points[i][series], b = value(order.Uint16(b)), b[2:]
		}
	}
	return b, true
}
