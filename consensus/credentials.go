package consensus

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// Credentials are what a client shows to the members of a store: a certificate, a token, or nothing.
type Credentials struct {
	TLS   *tls.Config
	Token string // sent with every call, for Options.Admit

	// Dialer opens the client's connections; nil uses TCP.
	Dialer interface {
		Dial(ctx context.Context, addr string) (net.Conn, error)
	}
}

// ErrRefused says that a member does not accept a client's token.
var ErrRefused = errors.New("the cluster secret does not match the observer's (--cluster-secret-file)")

// token is a gRPC credential that may travel without TLS, as it does on loopback.
type token string

const tokenKey = "helios-proof"

func (t token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{tokenKey: string(t)}, nil
}

func (token) RequireTransportSecurity() bool { return false }

// admitting returns server options that refuse all calls but those with a token that admit accepts.
func admitting(admit func(token string, client, server net.Addr) bool) []grpc.ServerOption {
	check := func(ctx context.Context) error {
		tokens := metadata.ValueFromIncomingContext(ctx, tokenKey)
		if p, ok := peer.FromContext(ctx); ok && len(tokens) == 1 && tokens[0] != "" && admit(tokens[0], p.Addr, p.LocalAddr) {
			return nil
		}
		return status.Error(codes.Unauthenticated, ErrRefused.Error())
	}
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if err := check(ctx); err != nil {
				return nil, err
			}
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if err := check(stream.Context()); err != nil {
				return err
			}
			return next(server, stream)
		}),
	}
}
