package nbdstream

import (
	"errors"
	"net"
	"slices"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// CanZero reports whether Zero is likely to succeed. It needs to have seen one of the mirror's writes, to know their form.
func (a *Ahead) CanZero() bool {
	wanted := a.wanted()
	a.mu.Lock()
	defer a.mu.Unlock()
	return wanted && !a.closed && a.magic != 0
}

// Zero returns when the replica has durably zeroed ranges of less than 4 GiB each, which frees their space. The caller
// keeps the mirror from writing to them meanwhile.
func (a *Ahead) Zero(ranges []virt.Extent) error {
	own, requests, err := a.holdZeroes(ranges)
	if err != nil {
		return err
	}
	if err := a.send(requests); err != nil {
		a.fail()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for slices.ContainsFunc(own, func(w *heldWrite) bool { return w.reply == nil }) {
		if a.closed {
			return net.ErrClosed
		}
		a.answered.Wait()
	}
	a.held = slices.DeleteFunc(a.held, func(w *heldWrite) bool { return slices.Contains(own, w) })
	return nil
}

// holdZeroes records the requests like early copies, whose replies the mirror does not get.
func (a *Ahead) holdZeroes(ranges []virt.Extent) (own []*heldWrite, requests []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || a.magic == 0 {
		return nil, nil, net.ErrClosed
	}
	for _, e := range ranges {
		// An early copy whose local write has failed would otherwise answer a later write.
		a.held = slices.DeleteFunc(a.held, func(w *heldWrite) bool { return w.reply != nil && w.overlaps(e) })
		if slices.ContainsFunc(a.held, func(w *heldWrite) bool { return w.overlaps(e) }) {
			return nil, nil, errors.New("the range is being written")
		}
		a.cookies++
		request := []byte(appendRequest(nil, a.magic, wire.CmdWriteZeroes, ownCookie|a.cookies, e))
		own, requests = append(own, &heldWrite{Extent: e, cookie: ownCookie | a.cookies, copied: &request}), append(requests, request...)
	}
	a.held = append(a.held, own...)
	return own, requests, nil
}
