package nbd

import (
	"encoding/binary"
	"io"
	"slices"
)

const commandFlush = 3

// Diverter forwards the stream from a client, except that it gives some writes to a function. The
// server gets a flush in place of such a write, and its reply to that answers the write.
type Diverter struct {
	To          io.Writer
	Least, Most uint64                                // the sizes of the writes that are diverted, in bytes
	Divert      func(data []byte, offset int64) error // returns when the server's disk has the data
	Wanted      func() bool                           // once it returns false, everything is forwarded

	requests requests
	begun    bool
	done     bool
	held     []byte // the header of the write that is being collected
	data     []byte
}

// Write takes the next piece of the client's stream.
func (d *Diverter) Write(piece []byte) (int, error) {
	if !d.begun {
		d.begun, d.requests.skip = true, clientFlagsBytes
	}
	for rest := piece; len(rest) > 0; {
		n, err := d.step(rest)
		if err != nil {
			return len(piece) - len(rest), err
		}
		rest = rest[n:]
	}
	return len(piece), nil
}

// step handles the start of p, and returns how many bytes it took.
func (d *Diverter) step(p []byte) (int, error) {
	r := &d.requests
	if d.done || r.lost {
		return d.To.Write(p)
	}
	if r.skip > 0 {
		p = p[:min(r.skip, uint64(len(p)))]
		r.skip -= uint64(len(p))
		if d.held == nil {
			return d.To.Write(p)
		}
		if d.data = append(d.data, p...); r.skip > 0 {
			return len(p), nil
		}
		return len(p), d.divert()
	}
	n := min(r.want()-len(r.head), len(p))
	if r.head = append(r.head, p[:n]...); len(r.head) < r.want() {
		return n, nil
	}
	head := slices.Clone(r.head)
	r.read()
	if d.done = !d.Wanted(); !d.done && len(head) >= requestBytes && r.skip >= d.Least && r.skip <= d.Most {
		d.held = head
		return n, nil
	}
	_, err := d.To.Write(head)
	return n, err
}

// divert handles the write that has been collected.
func (d *Diverter) divert() error {
	head, data := d.held, d.data
	d.held, d.data = nil, d.data[:0]
	if err := d.Divert(data, int64(binary.BigEndian.Uint64(head[cookieEnds:]))); err != nil {
		return err
	}
	binary.BigEndian.PutUint32(head[magicBytes:], commandFlush) // without flags
	clear(head[cookieEnds:])
	_, err := d.To.Write(head)
	return err
}
