package zone

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
)

const (
	maxConnections = 256
	writeTimeout   = 5 * time.Second
)

// A Server answers queries over UDP and TCP. A query that cannot be parsed gets FORMERR, and a
// packet without a whole header is dropped.
type Server struct {
	zone    func() *Zone
	address netip.AddrPort
	servers []*dns.Server
	wg      sync.WaitGroup
}

// Listen starts a server, which calls current for each query. With port 0, it takes a free one.
func Listen(address netip.AddrPort, current func() *Zone) (*Server, error) {
	streams, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(address))
	if err != nil {
		return nil, err
	}
	s := &Server{zone: current, address: streams.Addr().(*net.TCPAddr).AddrPort()}
	datagrams, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(s.address))
	if err != nil {
		streams.Close()
		return nil, err
	}
	s.servers = []*dns.Server{
		{PacketConn: datagrams, UDPSize: maxDatagramBytes, Handler: dns.HandlerFunc(s.answerDatagram)},
		{Listener: netutil.LimitListener(timedListener{streams}, maxConnections), Handler: dns.HandlerFunc(s.answerStream)},
	}
	for _, server := range s.servers {
		started := make(chan struct{})
		server.NotifyStartedFunc = sync.OnceFunc(func() { close(started) })
		s.wg.Go(func() {
			defer server.NotifyStartedFunc()
			_ = server.ActivateAndServe() // It retries temporary errors, and ends when its socket is closed.
		})
		<-started // Shutdown would not stop a server that has yet to start.
	}
	return s, nil
}

// Address returns where the server listens.
func (s *Server) Address() netip.AddrPort { return s.address }

// Close frees the port, and waits for the queries in progress.
func (s *Server) Close() {
	for _, server := range s.servers {
		_ = server.Shutdown() // It fails only if the server has ended already.
	}
	s.wg.Wait()
}

func (s *Server) answerDatagram(w dns.ResponseWriter, query *dns.Msg) {
	limit := dns.MinMsgSize
	if opt := query.IsEdns0(); opt != nil {
		limit = min(int(opt.UDPSize()), maxDatagramBytes)
	}
	reply := s.zone().answer(query)
	reply.Truncate(limit)
	_ = w.WriteMsg(reply) // The client asks again.
}

func (s *Server) answerStream(w dns.ResponseWriter, query *dns.Msg) {
	reply := s.zone().answer(query)
	reply.Truncate(dns.MaxMsgSize)
	if w.WriteMsg(reply) != nil {
		w.Close()
	}
}

// timedListener gives each write a deadline. The library sets none, so a client that does not read
// would hold Close up.
type timedListener struct{ net.Listener }

type timedConn struct{ net.Conn }

func (l timedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return timedConn{c}, err
}

func (c timedConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout)) // If it fails, so does the write.
	return c.Conn.Write(b)
}
