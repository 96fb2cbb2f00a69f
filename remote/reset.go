package remote

import (
	"net"

	"github.com/heliosdb/helios/internal/net/mux"
)

// After an orderly close, the kernel goes on sending what is unacknowledged, for minutes. A write that was given
// up during a partition would then run when the link returns, perhaps after its client has checked for it and
// repeated it. A reset drops that data. It cannot recall what has already left this machine.

// resetOnClose makes a new TCP connection end in a reset, whoever closes it, and also when the process dies. It
// takes and returns the results of a dial.
func resetOnClose(conn net.Conn, err error) (net.Conn, error) {
	if tcp, ok := innermost(conn).(*net.TCPConn); ok && err == nil {
		tcp.SetLinger(0) //nolint:errcheck // only a connection that has ended refuses
	}
	return conn, err
}

// abort closes a connection whose request is given up.
func abort(conn net.Conn) {
	conn.Close()
	if stream, ok := innermost(conn).(*mux.Stream); ok {
		stream.Abort()
	}
}
