package usage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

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

// magic begins encoded histories, in the file and between nodes. Each history follows as the
// length of its ID in one byte, the ID, and for each span a timelineHeader and the points. The
// CRC-32 of all that comes last. Numbers are little-endian.
const magic = "kilonova usage 2\n"

// weekMagic begins the format of 0.3.0 and earlier, whose histories end with the week.
const weekMagic = "kilonova usage 1\n"

type timelineHeader struct {
	First         int64
	Points        uint16
	Sums, Weights [seriesCount]float32
}

var order = binary.LittleEndian

const pointBytes = 2 * seriesCount

func encodeHistories(all histories) []byte { return encodeSpans(all, magic, len(spans)) }

// encodeWeeks encodes histories for a node that runs 0.3.0 or earlier.
func encodeWeeks(all histories) []byte { return encodeSpans(all, weekMagic, weekSpan+1) }

func encodeSpans(all histories, magic string, count int) []byte {
	size := len(magic) + crc32.Size
	for id, h := range all {
		size += 1 + len(id)
		for i := range count {
			size += binary.Size(timelineHeader{}) + pointBytes*len(h[i].points)
		}
	}
	b := append(make([]byte, 0, size), magic...)
	for id, h := range all {
		b = append(append(b, byte(len(id))), id...)
		for i := range count {
			t := &h[i]
			b, _ = binary.Append(b, order, timelineHeader{t.first, uint16(len(t.points)), t.sums, t.weights}) // its size is fixed
			for _, p := range t.points {
				for _, v := range p {
					b = order.AppendUint16(b, uint16(v))
				}
			}
		}
	}
	return order.AppendUint32(b, crc32.ChecksumIEEE(b))
}

var errMalformed = errors.New("a history is malformed")

func decodeHistories(b []byte) (histories, error) {
	stored, old := spans[:], bytes.HasPrefix(b, []byte(weekMagic))
	if old {
		stored = spans[:weekSpan+1]
	}
	if len(b) < len(magic)+crc32.Size || !old && !bytes.HasPrefix(b, []byte(magic)) {
		return nil, errors.New("the format is unknown")
	}
	end := len(b) - crc32.Size
	if crc32.ChecksumIEEE(b[:end]) != order.Uint32(b[end:]) {
		return nil, errors.New("the checksum is wrong")
	}
	all := histories{}
	for b = b[len(magic):end]; len(b) > 0; {
		n := 1 + int(b[0])
		if len(b) < n {
			return nil, errMalformed
		}
		h := &history{}
		all[cluster.InstanceID(b[1:n])], b = h, b[n:]
		for i, sp := range stored {
			var ok bool
			if b, ok = h[i].load(b, sp); !ok {
				return nil, errMalformed
			}
		}
		if old {
			h.extendWeek()
		}
	}
	return all, nil
}

// load reads a timeline from the start of b, and returns the rest.
func (t *timeline) load(b []byte, sp span) (rest []byte, ok bool) {
	var head timelineHeader
	n, err := binary.Decode(b, order, &head)
	if err != nil || head.First < 0 || head.First > math.MaxInt32 || int64(head.Points) > sp.steps || len(b) < n+pointBytes*int(head.Points) {
		return nil, false
	}
	for series := range seriesCount {
		if !(head.Sums[series] >= 0 && head.Weights[series] >= 0) { // also NaN
			return nil, false
		}
	}
	*t = timeline{head.First, make([]point, head.Points), head.Sums, head.Weights}
	b = b[n:]
	for i := range t.points {
		for series := range seriesCount {
			t.points[i][series], b = value(order.Uint16(b)), b[2:]
		}
	}
	return b, true
}
