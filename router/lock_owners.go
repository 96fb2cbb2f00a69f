package router

import (
	"context"
	"maps"
	"time"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/session"
)

// LockOwners returns the identities under which shards know the sessions of a router.
func LockOwners(r *Router) routers.Owners {
	o := routers.Owners{Names: map[string]uint32{}, Backends: map[uint64]uint32{}}
	r.eachSession(func(info *session.Info, s *sessionState) {
		s.names.Lock()
		defer s.names.Unlock()
		o.Names[s.names.session], o.Names[s.names.transaction], o.Backends[s.alone.Load()] = info.PID, info.PID, info.PID
		o.Backends[s.turns.backend.Load()] = info.PID
		for _, backend := range s.names.backends {
			o.Backends[backend] = info.PID
		}
		if p := s.paused.Load(); p != nil && time.Now().Before(p.until) {
			o.Paused = append(o.Paused, p.locks)
		}
	})
	delete(o.Names, "")
	delete(o.Backends, 0)
	return o
}

// clusterLockOwners returns LockOwners merged over this router and all others that answer.
func clusterLockOwners(ctx context.Context, r *Router) routers.Owners {
	owners := LockOwners(r)
	replies, _ := r.o.Routers.Ask(ctx, routers.Request{Op: routers.LockOwners})
	for _, reply := range replies {
		maps.Copy(owners.Names, reply.LockOwners.Names)
		maps.Copy(owners.Backends, reply.LockOwners.Backends)
		owners.Paused = append(owners.Paused, reply.LockOwners.Paused...)
	}
	return owners
}
