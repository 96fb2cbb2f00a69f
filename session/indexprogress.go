package session

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/types"
)

// IndexProgress counts the work of a global index build that a router runs for a session. Other
// sessions read it. A nil IndexProgress counts nothing.
type IndexProgress struct {
	info  *Info
	state atomic.Pointer[routers.IndexBuild]
}

// BeginIndexBuild shows a build in pg_stat_progress_create_index until End. It returns nil for a nil Info.
func (i *Info) BeginIndexBuild(table, index types.OID, concurrent bool) *IndexProgress {
	if i == nil {
		return nil
	}
	p := &IndexProgress{info: i}
	p.state.Store(&routers.IndexBuild{Table: table, Index: index, Concurrent: concurrent})
	i.indexing.Store(p)
	return p
}

// Scanned reports how many rows of the table have been read.
func (p *IndexProgress) Scanned(rows int64) { p.set(false, rows, 0) }

// Loaded reports for how many of the rows entries have been written.
func (p *IndexProgress) Loaded(rows, total int64) { p.set(true, rows, total) }

func (p *IndexProgress) set(loading bool, done, total int64) {
	if p != nil {
		next := *p.state.Load()
		next.Loading, next.Done, next.Total = loading, done, total
		p.state.Store(&next)
	}
}

// End takes the build out of the view.
func (p *IndexProgress) End() {
	if p != nil {
		p.info.indexing.Store(nil)
	}
}

func (p *IndexProgress) report() *routers.IndexBuild {
	if p == nil {
		return nil
	}
	return p.state.Load()
}

// IndexBuildRows returns the rows of pg_stat_progress_create_index for the sessions of all routers. As
// in PostgreSQL, a role sees only the process and the database of a session whose statements it may not see.
func (i *Info) IndexBuildRows() (rows []types.Row) {
	engine, err := i.host.options.Engine()
	if err != nil {
		return nil
	}
	cat, zero := engine.Catalog(), types.Int(0)
	for _, reply := range i.AskRouters(routers.Request{Op: routers.Sessions}) {
		for _, s := range reply.Sessions {
			if s.IndexBuild == nil {
				continue
			}
			row := make(types.Row, 16)
			row[0], row[1], row[2] = types.Int(int64(s.PID)), types.Int(int64(s.DatabaseOID)), types.Text(s.Database)
			if b := s.IndexBuild; maySeeRole(cat, i, cat.RoleOID(s.User)) {
				command, phase := "CREATE INDEX", "building index: scanning table"
				if b.Concurrent {
					command += " CONCURRENTLY"
				}
				if b.Loading {
					phase = "building index: loading tuples in tree"
				}
				copy(row[3:], types.Row{
					types.Int(int64(b.Table)), types.Int(int64(b.Index)), types.Text(command), types.Text(phase),
					zero, zero, zero, zero, zero, types.Int(b.Total), types.Int(b.Done), zero, zero,
				})
			}
			rows = append(rows, row)
		}
	}
	return rows
}
