package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// shardRestorer restores one shard. It sends the router the rows that the shard may own today, and the shard keeps
// those that it does. The other shards are not touched. Sending a row twice is harmless.
type shardRestorer struct {
	*restorer
	request  repair.RestoreRequest
	tables   []shardTable // by OID
	progress watermark
}

// shardTable is a table of the backup.
type shardTable struct {
	old         *catalog.Relation
	rows        *tableState
	missing     types.Row
	description *shardproto.RestoredTable
}

// failoversMax is how often a restore begins again because its shard has got another primary, which may lack rows.
const failoversMax = 3

func (r *restorer) restoreShard(ctx context.Context, o RestoreOptions) (err error) {
	if o.Database != "" || o.Table != "" {
		return errors.New("a shard is restored whole, not by database or table")
	}
	tables, err := shardTables(ctx, r.state)
	if err != nil {
		return err
	}
	r.notice("checking that the nodes of shard %d are empty, and making one its primary", o.Shard)
	for failovers := 0; ; failovers++ {
		s := &shardRestorer{restorer: r, tables: tables}
		s.request = repair.RestoreRequest{Shard: o.Shard, Cluster: r.state.cat.SystemID(), At: uint64(r.state.at), Plan: r.state.plan()}
		err := s.run(ctx)
		if pgclient.HasCode(err, "40001") && failovers < failoversMax {
			r.notice("shard %d has another primary, so its restore begins again", o.Shard)
			continue
		}
		if err != nil && s.request.Term != 0 {
			r.notice("the restore is incomplete, and shard %d stays down until it is run again", o.Shard)
		}
		r.result.Tables, r.result.Rows = len(tables), r.mu.Rows
		return err
	}
}

// shardTables includes reference tables, which may be spread by now.
func shardTables(ctx context.Context, s *state) (tables []shardTable, err error) {
	for rel := range s.cat.Relations() {
		if !isUserTable(rel) {
			continue
		}
		codec, err := tablecodec.CompileColumns(ctx, s.cat, rel)
		if err != nil {
			return nil, err
		}
		description := &shardproto.RestoredTable{
			Table: rel.OID, At: uint64(s.at), Types: codec.Types, Missing: types.AppendRow(nil, codec.Types, codec.Missing),
			History: &shardproto.TableHistory{Emptied: rel.LastEmptied(), Converted: rel.Rewrites.Columns, Heirs: heirsOf(s.cat, rel.OID)},
		}
		for _, t := range codec.Types {
			description.UserTypes.Add(t)
		}
		tables = append(tables, shardTable{rel, s.table(rel.OID), codec.Missing, description})
	}
	slices.SortFunc(tables, func(a, b shardTable) int { return cmp.Compare(a.old.OID, b.old.OID) })
	return tables, nil
}

// heirsOf returns the tables of branches that inherit a table's rows.
func heirsOf(cat *catalog.Catalog, table types.OID) (heirs []types.OID) {
	for _, d := range cat.Databases() {
		if d.Branch == nil {
			continue
		}
		for oid, inherited := range d.Branch.Tables {
			if inherited.Base == table {
				heirs = append(heirs, oid)
			}
		}
	}
	return heirs
}

// run closes the shard, fills it and opens it, all in one term of its primary.
func (r *shardRestorer) run(ctx context.Context) error {
	err := r.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		r.request.Term, err = callRestore(ctx, conn, r.request, nil)
		return err
	})
	if err != nil {
		return err
	}
	scope, err := r.readScope(ctx)
	if err != nil {
		return err
	}
	var estimate int64
	for _, t := range r.tables {
		estimate += max(t.rows.base.Rows, t.rows.changes)
	}
	if scope.today != nil {
		estimate = estimate * int64(len(scope.Units[0])) / int64(scope.Slots)
	}
	r.begin("loading", estimate)
	if err := r.parallel(ctx, "", func(ctx context.Context, run func(task) error) error { return r.produce(ctx, scope, run) }); err != nil {
		return err
	}
	return r.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := callRestore(ctx, conn, r.request, nil)
		return err
	})
}

func callRestore(ctx context.Context, conn *pgx.Conn, request repair.RestoreRequest, rows []byte) (term uint32, err error) {
	text, err := json.Marshal(request)
	if err == nil {
		err = conn.QueryRow(ctx, "SELECT * FROM helios.restore_shard($1, $2)", string(text), append([]byte{}, rows...)).Scan(&term)
	}
	if pgclient.HasCode(err, "40001") { // the term is over
		err = permanent{err}
	}
	return term, err
}

// readScope asks the router which parts of the backup the shard may need.
func (r *shardRestorer) readScope(ctx context.Context) (scope shardScope, err error) {
	request, err := json.Marshal(r.request)
	if err != nil {
		return scope, err
	}
	var answer string
	err = r.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "SELECT * FROM helios.restore_scope($1)", string(request)).Scan(&answer)
	})
	if err == nil {
		err = json.Unmarshal([]byte(answer), &scope.RestoreScope)
	}
	if err == nil && scope.Catalog != nil {
		scope.today, _ = scope.Catalog.Load() // nil if the cluster is newer than this program
	}
	return scope, err
}

// produce makes a task of each sequence, and of each piece after those that an earlier run has sent.
func (r *shardRestorer) produce(ctx context.Context, scope shardScope, run func(task) error) error {
	for oid, m := range r.state.marks {
		if rel, ok := r.state.cat.ByOID(oid); !ok || rel.Sequence == nil {
			continue
		}
		request := r.request
		request.Table = &shardproto.RestoredTable{Table: oid, Mark: &shardproto.Mark{Value: m.Value, Called: m.Called}}
		err := run(func(ctx context.Context, conn *pgx.Conn) error {
			_, err := callRestore(ctx, conn, request, nil)
			return err
		})
		if err != nil {
			return err
		}
	}
	var count int64 // of the pieces of all tables so far, whatever the scope
	var begun window
	for _, t := range r.tables {
		selection := scope.ofTable(ctx, t)
		err := r.state.eachPiece(ctx, t.rows, func(p piece) error {
			number := count
			count++
			p.chunks = slices.DeleteFunc(p.chunks, selection.skipsChunk)
			if isEmpty := p.lo == nil && len(p.chunks) == 0; isEmpty || selection.nothing || number < scope.Done {
				r.progress.finish(number)
				return nil
			}
			finish, err := begun.admit(ctx)
			if err != nil {
				return err
			}
			return run(func(ctx context.Context, conn *pgx.Conn) error {
				err := r.send(ctx, conn, t, &selection, p)
				if err == nil {
					r.progress.finish(number)
					finish()
				}
				return err
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// send passes the selected rows of a piece to the shard, in calls that end with the row that fills them.
func (r *shardRestorer) send(ctx context.Context, conn *pgx.Conn, t shardTable, selection *tableScope, p piece) error {
	var list []byte
	var count, sent int64
	flush := func() error {
		request := r.request
		request.Table, request.Done = t.description, r.progress.due()
		if _, err := callRestore(ctx, conn, request, list); err != nil {
			return fmt.Errorf("load table %s: %w", qualified(t.old.Schema, t.old.Name), err)
		}
		list, sent = list[:0], count
		return nil
	}
	row := make(types.Row, max(len(selection.types), len(selection.need)))
	err := r.state.eachRow(ctx, t.rows, p, func(stored []byte) error {
		if !selection.selects(stored, row) {
			return nil
		}
		if list, count = shardproto.AppendRestoredRow(list, stored), count+1; int64(len(list)) < pieceBytesMax {
			return nil
		}
		return flush()
	})
	if err == nil && count > sent {
		err = flush()
	}
	if err == nil {
		r.advance(count, count)
	}
	return err
}

// windowPieces is how many pieces may have begun from the oldest unfinished one on. The watermark cannot pass that
// piece, so an interrupted restore sends them all again.
const windowPieces = workers + workers/2

// window has a channel for each of the last pieces that have begun, which is closed when it is finished.
type window []chan struct{}

// admit waits until another piece may begin. The caller calls finish once it has been sent.
func (w *window) admit(ctx context.Context) (finish func(), err error) {
	if len(*w) == windowPieces {
		select {
		case <-(*w)[0]:
			*w = (*w)[1:]
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	finished := make(chan struct{})
	*w = append(*w, finished)
	return sync.OnceFunc(func() { close(finished) }), nil
}

// watermark counts the numbers from 0 on that are finished without a gap. It is safe for concurrent use.
type watermark struct {
	mu struct {
		sync.Mutex
		count, reported int64
		later           map[int64]bool // finished, and above a gap
	}
}

func (w *watermark) finish(number int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.later == nil {
		w.mu.later = map[int64]bool{}
	}
	for w.mu.later[number] = true; w.mu.later[w.mu.count]; w.mu.count++ {
		delete(w.mu.later, w.mu.count)
	}
}

// reportShare is by what part of itself the count grows between two reports, each a write to the control store.
const reportShare = 64

// due returns the count if it is to be reported now, and otherwise 0.
func (w *watermark) due() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.count <= w.mu.reported+w.mu.reported/reportShare {
		return 0
	}
	w.mu.reported = w.mu.count
	return w.mu.count
}
