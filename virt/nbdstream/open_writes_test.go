package nbdstream

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// Replies come in another order than their requests, one byte at a time. A write is reported with the
// last byte of its reply, and stays open if that fails.
func TestOpenWrites_ReportsEachWriteBeforeItsReplyPasses(t *testing.T) {
	be := binary.BigEndian
	request := func(kind uint32, cookie uint64, data string) []byte {
		b := be.AppendUint64(be.AppendUint64(be.AppendUint32(be.AppendUint32(nil, wire.MagicRequest), kind), cookie), cookie<<20)
		return append(be.AppendUint32(b, 4), data...)
	}
	w := NewOpenWrites()
	if err := w.Asked(asked(request(wire.CmdWrite, 1, "data"), request(0, 2, ""), request(wire.CmdWriteZeroes, 3, ""), request(wire.CmdTrim, 4, ""))); err != nil {
		t.Fatal(err)
	}
	var reported []virt.Extent
	answer := func(cookie uint64, result error) error {
		reply := be.AppendUint64(be.AppendUint32(be.AppendUint32(nil, wire.MagicSimpleReply), 0), cookie)
		for i := range len(reply) - 1 {
			if err := w.Answered(reply[i:i+1], nil); err != nil {
				t.Fatal(err)
			}
		}
		return w.Answered(reply[len(reply)-1:], func(ranges []virt.Extent) error {
			reported = append(reported, ranges...)
			return result
		})
	}
	if err := errors.Join(w.Answered(said(), nil), answer(3, nil), answer(2, nil)); err != nil {
		t.Fatal(err)
	}
	refused := errors.New("refused")
	if err := answer(1, refused); err != refused {
		t.Errorf("the reply to a refused write passed: %v", err)
	}
	at := func(cookie int64) virt.Extent { return virt.Extent{Offset: cookie << 20, Length: 4} }
	if !slices.Equal(reported, []virt.Extent{at(3), at(1)}) || !slices.Equal(w.Open(), []virt.Extent{at(1), at(4)}) {
		t.Errorf("%v were reported, and %v are open", reported, w.Open())
	}
}
