package detour

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// streamsMax bounds the requests that a process serves at a time. Each takes two file descriptors.
	streamsMax = 4096
	// pathMax is the length of the longest path: a second carrier and the target.
	pathMax = 2
	// connectLimit bounds a carrier's wait for the next process.
	connectLimit = 5 * time.Second
)

// carrier serves the requests of other members. It uses only direct links, so no request can loop.
type carrier struct {
	dialer    *Dialer
	abandoned func(sources []string)
	limit     int64
	streams   atomic.Int64
}

// Register has a gRPC server carry connections to the members that d knows. The server must admit only holders of
// the cluster's secret. abandoned, if not nil, is given the source addresses of SQL connections to this process that
// their owner has closed while the link was cut.
func Register(server grpc.ServiceRegistrar, d *Dialer, abandoned func(sources []string)) {
	(&carrier{dialer: d, abandoned: abandoned, limit: streamsMax}).register(server)
}

func (c *carrier) register(server grpc.ServiceRegistrar) {
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, Streams: []grpc.StreamDesc{{
		StreamName: method, ServerStreams: true, ClientStreams: true,
		Handler: func(_ any, asker grpc.ServerStream) error { return c.serve(asker) },
	}}}, nil)
}

func (c *carrier) serve(asker grpc.ServerStream) error {
	defer c.streams.Add(-1)
	if c.streams.Add(1) > c.limit {
		return status.Errorf(codes.ResourceExhausted, "this process carries %d connections already", c.limit)
	}
	authenticated(asker.Context())
	r, err := c.accept(asker)
	if err != nil {
		return err
	}
	if r.Probe || r.Abandoned != nil {
		c.dialer.beWary()
	}
	switch {
	case len(r.Path) == 0:
		if c.abandoned != nil {
			c.abandoned(r.Abandoned)
		}
		return send(asker, nil)
	case len(r.Path) == 1 && r.Abandoned == nil:
		return c.connect(asker, r)
	}
	return c.passOn(asker, r)
}

// accept reads the request, checks it, and tells the asker that it has been accepted.
func (c *carrier) accept(asker grpc.ServerStream) (r request, err error) {
	encoded, err := receive(asker)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(encoded, &r); err != nil || len(r.Path) > pathMax || len(r.Path) == 0 && r.Abandoned == nil {
		return r, status.Error(codes.InvalidArgument, "malformed request for a detour")
	}
	members := c.dialer.members.Load()
	for _, addr := range r.Path {
		if _, known := members.byAddr[addr]; !known {
			return r, status.Errorf(codes.PermissionDenied, "no member of the cluster is registered at %s", addr)
		}
	}
	return r, send(asker, nil)
}

// connect carries a connection to its target, until either side ends it.
func (c *carrier) connect(asker grpc.ServerStream, r request) error {
	ctx, cancel := context.WithTimeout(asker.Context(), connectLimit)
	defer cancel()
	target, err := c.dialer.o.Direct(ctx, r.Path[0])
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer target.Close()
	if err := send(asker, []byte(target.LocalAddr().String())); err != nil || r.Probe {
		return err
	}
	resetOnClose(target)
	defer context.AfterFunc(asker.Context(), func() { target.Close() })()
	go func() { // ends when the handler has returned
		for {
			data, err := receive(asker)
			if err == nil {
				_, err = target.Write(data)
			}
			if err != nil {
				return
			}
		}
	}()
	if err := sendAll(asker, target); !errors.Is(err, io.EOF) {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// passOn hands a request to the next carrier, and then the messages of both.
func (c *carrier) passOn(asker grpc.ServerStream, r request) error {
	ctx, cancel := context.WithTimeout(asker.Context(), connectLimit)
	defer cancel()
	door := r.Path[0]
	r.Path = r.Path[1:]
	next, err := c.dialer.call(ctx, door, r, nil)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer next.close()
	if err := send(asker, []byte(next.tail)); err != nil {
		return err
	}
	defer context.AfterFunc(asker.Context(), next.close)()
	go forward(next, asker) //nolint:errcheck // the other direction sees the failure, too
	if err := forward(asker, next); !errors.Is(err, io.EOF) {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// forward passes messages on until either stream fails.
func forward(to, from messages) error {
	for {
		data, err := receive(from)
		if err == nil {
			err = send(to, data)
		}
		if err != nil {
			return err
		}
	}
}
