package nbd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// handshake selects the export and those of the metadata contexts that the server has.
func (c *Client) handshake(export string, contexts []string) error {
	var hello greeting
	if err := binary.Read(c.in, be, &hello); err != nil {
		return err
	}
	if hello.Magic != wire.MagicGreeting || hello.OptionMagic != wire.MagicOption || hello.Flags&wire.FlagFixedNewstyle == 0 {
		return errors.New("the peer is not an NBD server with the fixed newstyle handshake")
	}
	if _, err := c.conn.Write(be.AppendUint32(nil, wire.FlagFixedNewstyle)); err != nil {
		return err
	}
	if err := c.option(wire.OptStructured, nil, func(uint32, []byte) {}); err != nil {
		return fmt.Errorf("request structured replies: %w", err)
	}
	query := be.AppendUint32(appendString(nil, export), uint32(len(contexts)))
	for _, name := range contexts {
		query = appendString(query, name)
	}
	err := c.option(wire.OptSetContext, query, func(kind uint32, data []byte) {
		if kind == wire.RepContext && len(data) >= 4 {
			c.contexts[string(data[4:])] = be.Uint32(data)
		}
	})
	if err != nil {
		return fmt.Errorf("select metadata contexts: %w", err)
	}
	size := uint64(math.MaxUint64)
	err = c.option(wire.OptGo, be.AppendUint16(appendString(nil, export), 0), func(kind uint32, data []byte) {
		if kind == wire.RepInfo && len(data) >= 12 && be.Uint16(data) == wire.InfoExport {
			size = be.Uint64(data[2:])
			if be.Uint16(data[10:])&wire.ExportDontFragment != 0 {
				c.readFlags = wire.CmdFlagDontFragment // Otherwise QEMU searches for holes at every read.
			}
		}
	})
	if err != nil {
		return fmt.Errorf("select export %q: %w", export, err)
	}
	if size > math.MaxInt64 {
		return errors.New("the server reported no valid size")
	}
	c.size = int64(size)
	return nil
}

// option sends one option, and passes each reply before the final one to each.
func (c *Client) option(option uint32, data []byte, each func(kind uint32, data []byte)) error {
	message := appendFixed(nil, optionHeader{wire.MagicOption, option, uint32(len(data))})
	if _, err := c.conn.Write(append(message, data...)); err != nil {
		return err
	}
	for {
		var h optionReplyHeader
		if err := binary.Read(c.in, be, &h); err != nil {
			return err
		}
		if h.Magic != wire.MagicOptionReply || h.Option != option {
			return errProtocol
		}
		payload, err := readPayload(c.in, h.Length, maxOptionBytes)
		switch {
		case err != nil:
			return err
		case h.Type == wire.RepAck:
			return nil
		case h.Type&wire.RepError != 0:
			return fmt.Errorf("the server refused with code %d: %q", h.Type&^wire.RepError, payload)
		}
		each(h.Type, payload)
	}
}
