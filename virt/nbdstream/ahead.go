package nbdstream

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

const (
	// An Ahead holds at most so many writes, and so many bytes of early copies.
	maxHeld      = 128
	maxHeldBytes = 64 << 20

	// ownCookie is set in the cookies of early copies. QEMU's are small numbers or addresses.
	ownCookie = 1 << 63

	// batchBytes is the size up to which requests are gathered for one write to the replica.
	batchBytes = 64 << 10
)

// Ahead carries a mirror's connection to its replica, and adds early copies of the mirror's writes to it.
//
// A mirror sends a write when the local disk has it. Offer gets the same write before that, and sends it
// at once. The replica's reply to this early copy then answers the mirror's write, if that has the same
// range and bytes. Any other write is forwarded once no early copy of its range is in flight. So the mirror
// gets no reply before the replica has its write, and no early copy overwrites a later write.
//
// An early copy that the mirror never repeats stays on the replica. That happens only if the local write
// has failed or the mirror owes the range anyway, and the copies may then differ without this type, too.
type Ahead struct {
	replica, mirror    io.Writer
	sending, answering chan struct{} // hold a token while messages are written to those
	failed             chan struct{} // closed with the connection
	wanted             func() bool

	requests, replies splitter // owned by the callers of Requests and Replies
	toSend, toAnswer  []byte   // likewise

	mu       sync.Mutex
	answered sync.Cond // an early copy has its reply, or the connection is closed
	held     []*heldWrite
	magic    uint32 // of the mirror's requests; 0 before the first
	cookies  uint64
	closed   bool
	seen     Observation
	buffers  sync.Pool // of *[]byte
	deferral deferral
	syncer   sync.WaitGroup
}

// heldWrite is a request in flight that changes the disk, or an early copy that the mirror has not repeated.
type heldWrite struct {
	virt.Extent
	cookie uint64
	sent   time.Time // zero for requests without data

	copied   *[]byte // the request of an early copy
	reply    message // to an early copy that the mirror has not repeated yet
	repeated bool
	repeater uint64 // the cookie with which the mirror has repeated it
}

func (w *heldWrite) isEarly() bool { return w.copied != nil }

func (w *heldWrite) overlaps(e virt.Extent) bool {
	return w.Offset < e.Offset+e.Length && e.Offset < w.Offset+w.Length
}

// NewAhead returns an Ahead for a connection on which nothing has been sent yet. It sends early copies
// only while wanted returns true.
func NewAhead(replica, mirror io.Writer, wanted func() bool) *Ahead {
	a := &Ahead{replica: replica, mirror: mirror, wanted: wanted, requests: splitRequests(), replies: splitReplies()}
	a.answered.L, a.sending, a.answering, a.failed = &a.mu, make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})
	return a
}

// Offer takes a write that the mirror has not sent yet, and copies its data. Unless it returns nil, the caller
// must call send, but need not wait with the local write for that.
func (a *Ahead) Offer(offset int64, data []byte) (send func()) {
	wanted, e := a.wanted(), virt.Extent{Offset: offset, Length: int64(len(data))}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen.Offered++
	if !wanted || a.closed || a.magic == 0 || !a.makeRoom(e.Length) || slices.ContainsFunc(a.held, func(w *heldWrite) bool { return w.overlaps(e) }) {
		return nil
	}
	w := &heldWrite{Extent: e, cookie: a.nextCookie(), sent: time.Now(), copied: new([]byte)}
	if spare, ok := a.buffers.Get().(*[]byte); ok {
		w.copied = spare
	}
	request := append(appendRequest((*w.copied)[:0], a.magic, wire.CmdWrite, w.cookie, e), data...)
	*w.copied, a.held = request, append(a.held, w)
	return func() {
		if a.send(request) != nil {
			a.fail()
		}
	}
}

// makeRoom reports whether another early copy may be held. It forgets those that the mirror is unlikely to repeat.
func (a *Ahead) makeRoom(bytes int64) bool {
	const forgetAfter = 10 * time.Second
	a.held = slices.DeleteFunc(a.held, func(w *heldWrite) bool { return w.reply != nil && time.Since(w.sent) > forgetAfter })
	for _, w := range a.held {
		if w.isEarly() {
			bytes += w.Length
		}
	}
	return len(a.held) < maxHeld && bytes <= maxHeldBytes
}

// Requests takes the next piece of the mirror's stream.
func (a *Ahead) Requests(piece []byte) error {
	piece, err := a.continueWrite(piece)
	if err != nil {
		return err
	}
	var replies []byte
	err = a.requests.split(piece, func(m message) error {
		if m.changesDisk() {
			if reply, matched := a.match(m); matched {
				replies = append(replies, reply...)
				return nil
			}
			if err := a.hold(m); err != nil {
				return err
			}
		}
		if len(m) > batchBytes {
			return a.send(m)
		}
		a.toSend = append(a.toSend, m...)
		return nil
	})
	if err == nil {
		err = a.answer(replies)
	}
	if err == nil {
		err = a.send(a.toSend)
	}
	if a.toSend = a.toSend[:0]; err == nil {
		err = a.beginWrite()
	}
	return err
}

// beginWrite forwards the start of a write whose data is still arriving, unless an early copy may answer it.
// Nothing else is sent until continueWrite has sent the rest.
func (a *Ahead) beginWrite() error {
	start, ok := a.requests.begunWrite()
	if !ok {
		return nil
	}
	e, _ := start.parts()
	a.mu.Lock()
	early := a.findEarly(e) >= 0
	a.mu.Unlock()
	if early {
		return nil
	}
	err := a.hold(start)
	if err == nil {
		err = a.take(a.sending)
	}
	if err == nil {
		a.requests.takeStart()
		_, err = a.replica.Write(start)
	}
	return err
}

// continueWrite forwards the part of a piece that belongs to a begun write, and returns what follows.
func (a *Ahead) continueWrite(piece []byte) (after []byte, err error) {
	data, after := a.requests.takeRest(piece)
	if len(data) > 0 {
		if _, err = a.replica.Write(data); err == nil && a.requests.owed == 0 {
			<-a.sending
		}
	}
	return after, err
}

// findEarly returns the index of a range's early copy that the mirror has not repeated, or -1. The lock is held.
func (a *Ahead) findEarly(e virt.Extent) int {
	return slices.IndexFunc(a.held, func(w *heldWrite) bool { return w.isEarly() && !w.repeated && w.Extent == e })
}

// match looks for the early copy of a request. It returns the reply if the replica has already given it.
func (a *Ahead) match(m message) (reply []byte, matched bool) {
	e, data := m.parts()
	a.mu.Lock()
	defer a.mu.Unlock()
	i := a.findEarly(e)
	if i < 0 || m.kind() != wire.CmdWrite || m.flags() != 0 {
		return nil, false
	}
	w := a.held[i]
	if _, early := message(*w.copied).parts(); !bytes.Equal(early, data) {
		return nil, false
	}
	a.seen.Matched++
	if w.reply == nil {
		w.repeated, w.repeater = true, m.cookie()
		return nil, true
	}
	a.buffers.Put(w.copied)
	a.held = slices.Delete(a.held, i, i+1)
	return appendReply(nil, w.reply, m.cookie()), true
}

// hold records a request that is about to be forwarded. It first waits for the early copies that overlap it.
func (a *Ahead) hold(m message) error {
	e, _ := m.parts()
	a.mu.Lock()
	defer a.mu.Unlock()
	for !a.closed && slices.ContainsFunc(a.held, func(w *heldWrite) bool { return w.isEarly() && w.reply == nil && w.overlaps(e) }) {
		a.answered.Wait()
	}
	if a.closed {
		return net.ErrClosed
	}
	w := &heldWrite{Extent: e, cookie: m.cookie()}
	if m.kind() == wire.CmdWrite {
		w.sent = time.Now()
	}
	a.magic = m.magic()
	a.held = append(slices.DeleteFunc(a.held, func(w *heldWrite) bool { return w.isEarly() && w.overlaps(e) }), w)
	return nil
}

// Replies takes the next piece of the replica's stream.
func (a *Ahead) Replies(piece []byte) error {
	a.toAnswer = a.toAnswer[:0]
	if err := a.replies.split(piece, a.takeReply); err != nil {
		return err
	}
	return a.answer(a.toAnswer)
}

func (a *Ahead) takeReply(m message) error {
	if !m.isReply() {
		a.toAnswer = append(a.toAnswer, m...)
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if IsDeferred(m.cookie()) && m.cookie() == a.deferral.cookie {
		return a.syncAnswered(m)
	}
	i := slices.IndexFunc(a.held, func(w *heldWrite) bool { return w.cookie == m.cookie() && w.reply == nil })
	if i < 0 || !a.held[i].isEarly() {
		if a.toAnswer = append(a.toAnswer, m...); i < 0 || !m.endsReply() {
			return nil
		}
	} else if m.isError() || !m.endsReply() { // The mirror sends the write again on its next connection.
		return errReply
	}
	w := a.held[i]
	if !w.sent.IsZero() {
		a.seen.add(time.Since(w.sent), w.Length)
	}
	a.answered.Broadcast()
	if w.isEarly() && IsDeferred(w.cookie) {
		defer a.deferredAnswered()
	}
	if w.isEarly() && !w.repeated {
		w.reply = slices.Clone(m)
		return nil
	}
	if a.held = slices.Delete(a.held, i, i+1); w.isEarly() {
		a.toAnswer = appendReply(a.toAnswer, m, w.repeater)
		a.buffers.Put(w.copied)
	}
	return nil
}

func (a *Ahead) send(messages []byte) error { return a.writeWhole(a.sending, a.replica, messages) }

func (a *Ahead) answer(messages []byte) error { return a.writeWhole(a.answering, a.mirror, messages) }

func (a *Ahead) writeWhole(turn chan struct{}, to io.Writer, messages []byte) error {
	if len(messages) == 0 {
		return nil
	}
	if err := a.take(turn); err != nil {
		return err
	}
	defer func() { <-turn }()
	_, err := to.Write(messages)
	return err
}

// take waits for a token. A write whose rest never arrives keeps it until the connection is closed.
func (a *Ahead) take(turn chan struct{}) error {
	select {
	case turn <- struct{}{}:
		return nil
	case <-a.failed:
		return net.ErrClosed
	}
}

// Close makes Requests and Flush fail instead of waiting, and ends early copies. The caller has closed the connections.
func (a *Ahead) Close() {
	a.fail()
	a.syncer.Wait()
}

func (a *Ahead) fail() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		close(a.failed)
	}
	a.closed = true
	a.answered.Broadcast()
	a.wakeSyncer()
}
