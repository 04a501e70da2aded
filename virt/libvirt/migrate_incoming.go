package libvirt

import (
	"encoding/binary"
	"errors"
	"net"

	"github.com/kilonova/kilonova/virt"
)

var _ virt.MigrationAdapter = (*Driver)(nil)

// The call that starts the destination's QEMU, and the types of its parameters (remote_protocol.x).
const (
	remoteProgram        = 0x20008086
	migratePrepareParams = 303

	paramLong, paramDouble, paramString = 3, 5, 7 // Those from long to double have 8 bytes.
)

var errBadPacket = errors.New("the migration's source has sent a malformed packet to libvirt")

// AdaptMigration implements virt.MigrationAdapter. It works at the destination, because only that knows
// its QEMU, and because the source may leave the whole migration to its libvirt.
func (d *Driver) AdaptMigration(daemon net.Conn) net.Conn {
	return &incomingCalls{Conn: daemon, edit: func(document []byte) ([]byte, error) { return d.adaptCPU(d.lifetime, document) }}
}

// incomingCalls is a connection to libvirtd that edits the definition and the cookie of an arriving guest.
type incomingCalls struct {
	net.Conn
	edit    func([]byte) ([]byte, error)
	partial []byte // the beginning of the next packet
}

// Write passes each packet on when it is complete.
func (c *incomingCalls) Write(p []byte) (int, error) {
	for c.partial = append(c.partial, p...); len(c.partial) >= 4; {
		length := int(binary.BigEndian.Uint32(c.partial))
		if length < packetHeaderBytes || length > maxPacketBytes {
			return 0, errBadPacket
		} else if length > len(c.partial) {
			break
		}
		packet, err := editPrepare(c.partial[:length], c.edit)
		if err == nil {
			_, err = c.Conn.Write(packet)
		}
		if err != nil {
			return 0, err
		}
		c.partial = c.partial[length:]
	}
	return len(p), nil
}

// CloseWrite ends the calls, and lets their replies arrive.
func (c *incomingCalls) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

// editPrepare edits the strings and the cookie in a remote_domain_migrate_prepare3_params_args, and
// returns any other packet as it is.
func editPrepare(packet []byte, edit func([]byte) ([]byte, error)) ([]byte, error) {
	if binary.BigEndian.Uint32(packet[4:]) != remoteProgram || binary.BigEndian.Uint32(packet[12:]) != migratePrepareParams {
		return packet, nil
	}
	x := xdrCopier{rest: packet}
	x.copy(packetHeaderBytes)
	for count := x.word(); count > 0 && x.err == nil; count-- {
		x.copy((int64(x.word()) + 3) &^ 3) // the parameter's name
		switch kind := x.word(); {
		case kind == paramString:
			x.editBytes(edit)
		case kind >= paramLong && kind <= paramDouble:
			x.copy(8)
		default:
			x.copy(4)
		}
	}
	x.editBytes(edit)
	x.copy(int64(len(x.rest)))
	binary.BigEndian.PutUint32(x.out, uint32(len(x.out)))
	return x.out, x.err
}

// xdrCopier copies XDR values from rest to out. It does nothing after an error.
type xdrCopier struct {
	rest, out []byte
	err       error
}

func (x *xdrCopier) take(n int64) (value []byte) {
	if x.err == nil && n > int64(len(x.rest)) {
		x.err = errBadPacket
	}
	if x.err == nil {
		value, x.rest = x.rest[:n], x.rest[n:]
	}
	return value
}

func (x *xdrCopier) copy(n int64) { x.out = append(x.out, x.take(n)...) }

func (x *xdrCopier) word() uint32 {
	x.copy(4)
	return binary.BigEndian.Uint32(x.out[len(x.out)-4:])
}

func (x *xdrCopier) editBytes(edit func([]byte) ([]byte, error)) {
	length := int64(x.word())
	value := x.take(length)
	if x.take(-length & 3); x.err != nil {
		return
	}
	value, x.err = edit(value)
	binary.BigEndian.PutUint32(x.out[len(x.out)-4:], uint32(len(value)))
	x.out = append(append(x.out, value...), make([]byte, -len(value)&3)...)
}
