package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/pgwire"
)

// A client's CancelRequest comes by a connection of its own, which a balancer may take to another
// router than the session's. So each router has a number, which is in the process ids of its
// sessions, and the control store says where it is.

// takeNumber gives the router a number. It comes again after NodeMax starts of routers.
func (f *front) takeNumber(ctx context.Context, incarnation uint32) error {
	f.number = 1 + incarnation%pgwire.NodeMax
	_, err := consensus.RouterAddress(f.o.store, f.number).Update(ctx, func(addr *string) error {
		*addr = f.o.world.reachedAt(f.addr)
		return nil
	})
	if err != nil {
		return fmt.Errorf("router number: %w", err)
	}
	return nil
}

// routersKnown is how long a router remembers where another one is, or that it is not there: anybody
// may send cancel requests.
const routersKnown = 5 * time.Second

// whereabouts are the addresses of other routers by number, "" for one that is not there.
type whereabouts struct {
	mu    sync.Mutex
	found map[uint32]whereabout
}

type whereabout struct {
	addr  string
	until time.Time
}

func (w *whereabouts) note(number uint32, addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.found == nil {
		w.found = map[uint32]whereabout{}
	}
	w.found[number] = whereabout{addr, time.Now().Add(routersKnown)}
}

func (w *whereabouts) of(number uint32) (addr string, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.found[number]
	return at.addr, time.Now().Before(at.until)
}

// forwardCancel passes a CancelRequest on to the router that it means; reached is false if that is
// not there.
func (f *front) forwardCancel(ctx context.Context, number, process, secret uint32) (reached bool) {
	addr, known := f.routers.of(number)
	var err error
	if !known {
		addr, _, err = consensus.RouterAddress(f.o.store, number).Load(ctx)
	}
	if err == nil && addr != "" {
		err = f.sendCancel(ctx, addr, &pgproto3.CancelRequest{ProcessID: process, SecretKey: secret})
	}
	if err != nil {
		f.log.Warn("could not forward a cancel request to another router", "router", addr, "err", err)
		addr = ""
	}
	if (!known || err != nil) && ctx.Err() == nil {
		f.routers.note(number, addr)
	}
	return addr != ""
}

// sendCancel sends a request, and waits until it has been served.
func (f *front) sendCancel(ctx context.Context, addr string, request *pgproto3.CancelRequest) error {
	plain, err := f.o.world.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	conn := plain
	if f.o.world.Trust != nil {
		if conn, err = encrypted(plain, f.o.world.Trust.Client); err != nil {
			return err
		}
	}
	message, err := request.Encode(nil)
	if err == nil {
		_, err = conn.Write(message)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, conn)
	}
	return err
}

// encrypted asks an SQL port for TLS; the handshake comes with the first bytes.
func encrypted(conn net.Conn, config *tls.Config) (net.Conn, error) {
	message, err := (&pgproto3.SSLRequest{}).Encode(nil)
	if err == nil {
		_, err = conn.Write(message)
	}
	answer := make([]byte, 1)
	if err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	if err == nil && answer[0] != 'S' {
		err = errors.New("no TLS there")
	}
	return tls.Client(conn, config), err
}
