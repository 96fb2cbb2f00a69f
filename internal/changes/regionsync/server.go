package regionsync

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// path is the only route of a region's port. Its number is the version of the messages.
const path = "/helios/region/1"

// accessHeader is sent with each request. Without it, a region of release 0.7.0 omits snapshotHeader.Access.
const accessHeader = "Helios-Reads-Access"

// op is what a request asks for.
type op string

const (
	opStatus   op = "status"
	opPage     op = "page" // of a queue
	opSnapshot op = "snapshot"
	opDigest   op = "digest"
	opCapture  op = "capture" // and then the status
	opInvite   op = "invite"  // join the group whose trunk is Member

	// Only the trunk serves these.
	opAdmit    op = "admit"
	opRemove   op = "remove"
	opStrategy op = "strategy"
	opDefine   op = "define"
)

type request struct {
	Op         op                 `json:"op"`
	Queue      queue              `json:"queue,omitempty"`
	After      uint64             `json:"after,omitempty"`
	Member     member             `json:"member,omitzero"`
	Joining    bool               `json:"joining,omitempty"` // Member is empty, so it may return after a removal
	Strategy   conflict.Strategy  `json:"strategy,omitempty"`
	Definition history.Definition `json:"definition,omitzero"`
}

// reply ends a response, unless it has a Part.
type reply struct {
	Part    *snapshotPart                 `json:"part,omitempty"`
	Status  status                        `json:"status,omitzero"` // of the same snapshot as Items and Digests
	Items   []json.RawMessage             `json:"items,omitempty"`
	Digests map[string]tablediff.Checksum `json:"digests,omitempty"`
	Failure *failure                      `json:"failure,omitempty"`
}

type failure struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Detail  string `json:"detail,omitempty"`
	Hint    string `json:"hint,omitempty"`
}

const maxRequestBytes = 64 << 20

// Serve answers other regions until ctx ends, and waits for the requests in progress. Mutual TLS admits
// only holders of the regions' secret.
func (a *Agent) Serve(ctx context.Context, l net.Listener) error {
	var handlers sync.RWMutex
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		if handlers.TryRLock() {
			defer handlers.RUnlock()
			a.serveRequest(w, r)
		}
	})
	server := &http.Server{
		Handler: mux, ReadHeaderTimeout: pollTimeout, IdleTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: slog.NewLogLogger(a.o.Logger.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	defer handlers.Lock()
	if err := server.Serve(tls.NewListener(l, a.o.Trust.Server)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (a *Agent) serveRequest(w http.ResponseWriter, post *http.Request) {
	var r request
	var last reply
	d, out := json.NewDecoder(http.MaxBytesReader(w, post.Body, maxRequestBytes)), json.NewEncoder(w)
	d.DisallowUnknownFields()
	err := d.Decode(&r)
	if err == nil {
		last, err = a.handle(post.Context(), r, func(part snapshotPart) error {
			return out.Encode(reply{Part: &part})
		})
	}
	if err != nil {
		e := types.AsError(err)
		last = reply{Failure: &failure{e.Code, e.Message, e.Detail, e.Hint}}
	}
	_ = out.Encode(last) // the peer notices a missing reply
}

// handle carries out a request, and then reads the reply in one snapshot.
func (a *Agent) handle(ctx context.Context, r request, send func(snapshotPart) error) (out reply, err error) {
	if err := a.execute(ctx, r); err != nil {
		return out, err
	}
	s, err := a.o.Host.OpenLocal(ctx, catalog.DatabaseOID, "", readerName)
	if err != nil {
		return out, err
	}
	defer s.Close()
	if r.Op != opStatus {
		if err := s.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ"); err != nil {
			return out, err
		}
	}
	st, err := loadState(ctx, s, false)
	if err != nil {
		return out, err
	}
	switch out.Status = a.statusOf(st, s.Catalog()); {
	case r.Op == opPage && r.After < map[queue]uint64{outbox: st.Sent, trunkLog: st.Group.Index}[r.Queue]:
		out.Items, _, err = r.Queue.page(ctx, s, r.After)
	case r.Op == opDigest:
		out.Digests, err = digests(ctx, s)
	case r.Op == opSnapshot:
		err = a.writeSnapshot(ctx, s, st, send)
	}
	return out, err
}

// readerName is the application_name of the sessions that do not apply.
const readerName = "helios region reader"

// execute is the part of a request that changes something.
func (a *Agent) execute(ctx context.Context, r request) error {
	switch r.Op {
	case opStatus, opPage, opDigest:
		return nil
	case opCapture, opSnapshot:
		return a.capture(ctx)
	case opInvite:
		return a.accept(ctx, r.Member)
	case opDefine:
		return a.runDefinition(ctx, r.Definition)
	case opAdmit:
		return a.editGroup(ctx, func(g *group) error { return g.admit(r.Member, r.Joining) })
	case opRemove:
		return a.editGroup(ctx, func(g *group) error { return g.remove(r.Member.Name) })
	case opStrategy:
		return a.editGroup(ctx, func(g *group) error {
			g.Strategy = r.Strategy
			return nil
		})
	}
	return types.Errorf("0A000", "region %q does not know the request %q", a.o.Name, r.Op).WithHint("Upgrade it.")
}

func (a *Agent) editGroup(ctx context.Context, edit func(*group) error) error {
	return a.transact(ctx, func(t *txn) error {
		if !t.trunk() {
			return types.Errorf("55000", "region %q is no longer the trunk", t.Name)
		}
		if err := t.capture(ctx, nil); err != nil {
			return err
		}
		if err := edit(&t.Group); err != nil {
			return err
		}
		return t.publish(ctx)
	})
}

// runDefinition runs another region's statement in a session of its author.
func (a *Agent) runDefinition(ctx context.Context, d history.Definition) error {
	s, err := a.o.Host.OpenLocal(ctx, catalog.DatabaseOID, d.Role, readerName)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.Exec(ctx, rowsync.Settings(d)); err != nil {
		return err
	}
	if err := s.Exec(ctx, withDatabaseName(d.Statement, s.Catalog().Database().Name)); err != nil {
		return err
	}
	return a.capture(ctx)
}

// accept joins the group of a trunk that has invited this region.
func (a *Agent) accept(ctx context.Context, trunk member) (err error) {
	for _, address := range trunk.Endpoints {
		var s status
		if s, err = a.peers.poll(ctx, address, a.o.Cluster); err == nil {
			return a.join(ctx, s)
		}
	}
	return err
}
