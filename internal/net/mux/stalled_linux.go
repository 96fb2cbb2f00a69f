package mux

import (
	"net"

	"golang.org/x/sys/unix"
)

// stalled reports whether the kernel holds data that it has failed to deliver for at least one retransmission
// timeout: the peer does not acknowledge it, or has no room for it.
func stalled(conn *net.TCPConn) (stuck bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	raw.Control(func(fd uintptr) { //nolint:errcheck // it fails if the connection is closed, which is not stalled
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		stuck = err == nil && (info.Retransmits > 0 || info.Backoff > 0) && (info.Unacked > 0 || info.Notsent_bytes > 0)
	})
	return stuck
}
