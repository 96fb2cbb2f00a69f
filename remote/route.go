package remote

import "net"

// route is implemented by the connections of a dialler that chooses among several ways to a node.
type route interface {
	// Outdated reports whether the dialler has left the connection's way, so that the pool should replace it.
	Outdated() bool
}

// routeOf looks for a route through TLS and the dialler's wrappers. It returns nil if there is none.
func routeOf(conn net.Conn) route {
	for {
		switch c := conn.(type) {
		case route:
			return c
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return nil
		}
	}
}
