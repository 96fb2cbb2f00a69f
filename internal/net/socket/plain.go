//go:build !linux || !(amd64 || arm64) || race

package socket

import "net"

// wrap leaves a connection as it is. The detector of races learns from package syscall that a write
// happens before the read that gets its bytes.
func wrap(c net.Conn) net.Conn { return c }

func serve(c net.Conn) net.Conn { return c }
