package resync

import (
	"errors"
	"net"
	"sync/atomic"
)

// Lanes is how many streams for differences one disk's copy uses at once, each with its own cores on both hosts.
const Lanes = 4

// bundle is several streams for differences to one disk.
type bundle struct {
	net.Conn
	all []net.Conn
}

// Bundle joins streams for differences to one disk. The result serves only to be closed, or for Writer.
func Bundle(streams []net.Conn) net.Conn { return bundle{streams[0], streams} }

func (b bundle) Close() (err error) {
	for _, stream := range b.all {
		err = errors.Join(err, stream.Close())
	}
	return err
}

// Writer returns a function that writes data through a stream for differences, or through a Bundle of
// them. It may be called concurrently for ranges that do not overlap. After one error, every call fails.
func Writer(differences net.Conn) func(data []byte, offset int64) error {
	all := []net.Conn{differences}
	if b, ok := differences.(bundle); ok {
		all = b.all
	}
	free := make(chan net.Conn, len(all))
	for _, stream := range all {
		free <- stream
	}
	var failure atomic.Pointer[error]
	return func(data []byte, offset int64) error {
		stream := <-free
		defer func() { free <- stream }()
		if earlier := failure.Load(); earlier != nil {
			return *earlier
		}
		err := writeDifferences(stream, data, offset)
		if err != nil {
			failure.Store(&err)
		}
		return err
	}
}
