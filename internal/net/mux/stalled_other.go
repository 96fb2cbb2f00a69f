//go:build !linux

package mux

import "net"

// stalled cannot tell on this system, so a carrier is reset only with its last stream.
func stalled(*net.TCPConn) bool { return false }
