package session

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// changes counts the rows that the node's sessions have changed, rolled back ones included.
type changes struct {
	sync.Mutex
	tables map[types.OID]*tableChanges
}

type tableChanges struct {
	inserted, updated, deleted int64
	since, added               int64 // changed, and more than before, since the table was analysed
	analyzed                   int64 // Statistics.Analyzed of then
	byClients                  bool  // not only for routers, which count their own changes and have the table analysed
}

// changed notes what a statement has done to a table, and to its database as a whole.
func (s *Session) changed(rel *catalog.Relation, kind string, rows int64) {
	if rel.Local() || rows == 0 || rel.Kind != catalog.KindTable || rel.Partitioned() {
		return
	}
	s.standIn.changed(rel, kind, rows)
	h, all := s.host, s.counts
	h.changes.Lock()
	defer h.changes.Unlock()
	c := h.changes.tables[rel.OID]
	if c == nil {
		if h.changes.tables == nil {
			h.changes.tables = make(map[types.OID]*tableChanges)
		}
		c = &tableChanges{}
		h.changes.tables[rel.OID] = c
	}
	c.byClients = c.byClients || s.info.Login != RouterRole
	open := s.unended.of(rel.OID, c)
	open.since += rows
	switch kind {
	case "INSERT":
		all.inserted.Add(rows)
		c.inserted += rows
		open.added += rows
	case "UPDATE":
		all.updated.Add(rows)
		c.updated += rows
	case "DELETE":
		all.deleted.Add(rows)
		c.deleted += rows
		open.added -= rows
	}
}

// unendedChanges are those of a session's transaction. They count towards an ANALYZE only when it has
// ended: one that ran before would not see the rows, and would still reset the count.
type unendedChanges []unendedChange

type unendedChange struct {
	table        types.OID
	counts       *tableChanges
	since, added int64
}

func (u *unendedChanges) of(table types.OID, counts *tableChanges) *unendedChange {
	i := slices.IndexFunc(*u, func(c unendedChange) bool { return c.counts == counts })
	if i < 0 {
		i, *u = len(*u), append(*u, unendedChange{table: table, counts: counts})
	}
	return &(*u)[i]
}

// end adds the changes to the node's counts.
func (u *unendedChanges) end(h *Host, engine Engine) {
	if len(*u) == 0 {
		return
	}
	cat := engine.Catalog()
	h.changes.Lock()
	defer h.changes.Unlock()
	for _, c := range *u {
		c.counts.forget(cat.Statistics(c.table))
		c.counts.since += c.since
		c.counts.added += c.added
	}
	*u = (*u)[:0]
}

// forget begins to count anew when a table has been analysed since; it needs the lock.
func (c *tableChanges) forget(s *catalog.Statistics) {
	if s != nil && s.Analyzed != c.analyzed {
		c.since, c.added, c.analyzed = 0, 0, s.Analyzed
	}
}

// Changed tells pg_stat_user_tables what this node's sessions have done to a table.
func (i *Info) Changed(rel *catalog.Relation) (inserted, updated, deleted, since, added int64) {
	engine, err := i.host.options.Engine()
	if err != nil {
		return 0, 0, 0, 0, 0
	}
	i.host.changes.Lock()
	defer i.host.changes.Unlock()
	c := i.host.changes.tables[rel.OID]
	if c == nil {
		return 0, 0, 0, 0, 0
	}
	c.forget(engine.Catalog().Statistics(rel.OID))
	return c.inserted, c.updated, c.deleted, c.since, c.added
}

// AutoAnalyzeName is the application_name of the sessions that keep statistics up to date.
const AutoAnalyzeName = "helios autoanalyze"

// A table is analysed by itself when so many rows and such a share of them have changed:
// PostgreSQL's numbers. It is looked at more often, because a new table has no statistics at
// all, not even its size; but one that has not changed altogether rests as long as it does there.
const (
	analyzeEvery = 10 * time.Second
	analyzeRest  = time.Minute
	analyzeRows  = 50
	analyzeShare = 0.1
)

// KeepStatistics analyses tables that have changed much, until ctx ends. Every node on which
// clients write runs it; what several of them do twice does no harm.
func (h *Host) KeepStatistics(ctx context.Context) {
	tick := time.NewTicker(analyzeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			for database, tables := range h.outdated() {
				h.analyze(ctx, database, tables)
			}
		}
	}
}

// outdated are the tables to analyse, by the number of their database.
func (h *Host) outdated() map[types.OID][]sql.Name {
	engine, err := h.options.Engine()
	if err != nil {
		return nil
	}
	out := make(map[types.OID][]sql.Name)
	h.changes.Lock()
	defer h.changes.Unlock()
	for oid, c := range h.changes.tables {
		rel, ok := engine.Catalog().ByOID(oid)
		if !ok {
			delete(h.changes.tables, oid)
			continue
		}
		s := engine.Catalog().Statistics(oid)
		c.forget(s)
		limit := float64(analyzeRows)
		if s != nil {
			limit += analyzeShare * s.Rows
		}
		if c.byClients && float64(c.since) > limit && (s == nil || c.since >= int64(s.Rows) || rested(s)) {
			out[rel.Database] = append(out[rel.Database], sql.Name{rel.Schema, rel.Name})
		}
	}
	return out
}

func rested(s *catalog.Statistics) bool {
	return types.FromTime(time.Now().Add(-analyzeRest)).AsInt() >= s.Analyzed
}

// analyze runs ANALYZE in a session of its own, in the name of the database's owner. A table
// for which it fails is tried again at the next look.
func (h *Host) analyze(ctx context.Context, database types.OID, tables []sql.Name) {
	engine, err := h.options.Engine()
	if err != nil {
		return
	}
	db, ok := engine.Catalog().DatabaseByOID(database)
	if !ok {
		return
	}
	owner, ok := engine.Catalog().RoleByOID(db.Owner)
	if !ok {
		return
	}
	s, err := h.Open(ctx, &pgwire.ConnInfo{
		User: owner.Name, Database: db.Name, Settings: []pgwire.Parameter{{Name: "application_name", Value: AutoAnalyzeName}},
	}, silent{})
	if err != nil {
		return
	}
	defer s.Close()
	worker := h.options.Scheduler.Worker("automatic analyze", throttle.Maintenance)
	for _, name := range tables {
		began := time.Now()
		_ = s.SimpleQuery(ctx, sql.Print(&sql.Analyze{Tables: []sql.Name{name}}), silent{})
		if worker.Pace(ctx, throttle.Cost{Time: time.Since(began)}) != nil {
			return
		}
	}
}

// silent is the client of a session that the node has for itself.
type silent struct{}

func (silent) Notice(*types.Error)                       {}
func (silent) ParameterStatus(string, string)            {}
func (silent) Terminate(*types.Error)                    {}
func (silent) RowDescription([]pgwire.Column) error      { return nil }
func (silent) DataRow(types.Row) error                   { return nil }
func (silent) RawDataRow([][]byte) error                 { return nil }
func (silent) CommandComplete(string) error              { return nil }
func (silent) EmptyQuery() error                         { return nil }
func (silent) Suspended() error                          { return nil }
func (silent) CopyIn(int, bool) (io.Reader, error)       { return nil, io.EOF }
func (silent) CopyOut(int, bool) (io.WriteCloser, error) { return nil, io.EOF }

// withPartitions returns an ANALYZE or VACUUM that names the partitions of its tables too.
func withPartitions(env binder.Env, x *sql.Analyze) *sql.Analyze {
	out := *x
	out.Tables, out.Only = nil, nil
	for i, name := range x.Tables {
		out.Tables, out.Only = append(out.Tables, name), append(out.Only, x.Columns(i))
		if rel, err := env.Catalog.Resolve(env.SearchPath, name); err == nil {
			for _, r := range env.Catalog.Descendants(rel) {
				out.Tables, out.Only = append(out.Tables, sql.Name{r.Schema, r.Name}), append(out.Only, x.Columns(i))
			}
		}
	}
	return &out
}
