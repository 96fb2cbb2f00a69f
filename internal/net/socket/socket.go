// Package socket makes TCP connections that are cheap to talk over in small messages.
//
// They behave as those of package net do, errors and deadlines included; one that was dialled gives
// the *net.TCPConn inside by a method NetConn. What differs is told in raw_linux.go, lone_linux.go and
// docs/internals/network.md.
package socket

import (
	"context"
	"net"
	"sync/atomic"
)

// Listen is net.Listen for TCP.
func Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return serve(c), err
}

// Dial connects by TCP.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", addr)
	return wrap(c), err
}

var metLone atomic.Bool

// MetLone tells whether, since the last call, a client was the only one and asked again as soon as it was
// answered. It is served at less cost where the runtime has a second processor.
func MetLone() bool { return metLone.Swap(false) }
