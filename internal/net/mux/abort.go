package mux

import "net"

// Abort closes a stream whose request was given up. If the carrier cannot get its data to the peer, that request
// may be among the data, and could arrive at any later time. The carrier is then reset, with all its streams, so
// that the kernel drops what is unsent. Abort may follow Close.
func (s *Stream) Abort() {
	s.Close() //nolint:errcheck // it may be closed already
	if tcp, ok := tcpOf(s.c.conn); ok && stalled(tcp) {
		s.c.conn.Close()
	}
}

// resetOnClose makes a carrier's end a reset, even if it ends with its process.
func resetOnClose(conn net.Conn) {
	if tcp, ok := tcpOf(conn); ok {
		tcp.SetLinger(0) //nolint:errcheck // only a connection that has ended refuses
	}
}

// tcpOf returns the TCP connection inside the dialler's wrappers, if there is one.
func tcpOf(conn net.Conn) (*net.TCPConn, bool) {
	for {
		outer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			tcp, ok := conn.(*net.TCPConn)
			return tcp, ok
		}
		conn = outer.NetConn()
	}
}
