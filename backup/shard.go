package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// shardRestorer restores one shard. A backup does not know shards, so it sends every row to the router.
// The shard keeps what it owns today, and the other shards are not touched.
type shardRestorer struct {
	*restorer
	request repair.RestoreRequest
}

func (r shardRestorer) run(ctx context.Context, o RestoreOptions) (err error) {
	if o.Database != "" || o.Table != "" {
		return errors.New("a shard is restored whole, not by database or table")
	}
	r.request = repair.RestoreRequest{Shard: o.Shard, Cluster: r.state.cat.SystemID(), At: uint64(r.state.at)}
	r.notice("checking that the nodes of shard %d are empty, and making one its primary", o.Shard)
	if r.request.Term, err = r.call(ctx, r.conn, nil, nil); err != nil {
		return err
	}
	var tasks []task
	var estimate int64
	for rel := range r.state.cat.Relations() {
		if m, used := r.state.marks[rel.OID]; used && rel.Sequence != nil {
			tasks = append(tasks, func(ctx context.Context, conn *pgx.Conn) error {
				_, err := r.call(ctx, conn, &shardproto.RestoredTable{Table: rel.OID, Mark: &shardproto.Mark{Value: m.Value, Called: m.Called}}, nil)
				return err
			})
		}
		if !isUserTable(rel) { // a reference table too, which may be spread by now
			continue
		}
		more, err := r.tableTasks(ctx, rel)
		if err != nil {
			return err
		}
		tasks, estimate = append(tasks, more...), estimate+max(r.state.table(rel.OID).base.Rows, r.state.table(rel.OID).changes)
		r.result.Tables++
	}
	r.begin("loading", estimate)
	if err = r.parallel(ctx, "", tasks); err == nil {
		_, err = r.call(ctx, r.conn, nil, nil)
	}
	if err != nil {
		r.notice("the restore is incomplete, and shard %d stays down until it is run again", o.Shard)
	}
	r.result.Rows = r.mu.Rows
	return err
}

func (r shardRestorer) call(ctx context.Context, conn *pgx.Conn, table *shardproto.RestoredTable, rows []byte) (term uint32, err error) {
	r.request.Table = table
	text, err := json.Marshal(r.request)
	if err == nil {
		err = conn.QueryRow(ctx, "SELECT * FROM helios.restore_shard($1, $2)", string(text), append([]byte{}, rows...)).Scan(&term)
	}
	return term, err
}

func (r shardRestorer) tableTasks(ctx context.Context, rel *catalog.Relation) (tasks []task, err error) {
	codec, err := tablecodec.CompileColumns(ctx, r.state.cat, rel)
	if err != nil {
		return nil, err
	}
	table := &shardproto.RestoredTable{Table: rel.OID, At: r.request.At, Types: codec.Types, Missing: types.AppendRow(nil, codec.Types, codec.Missing)}
	table.History = historyOf(r.state.cat, rel)
	add := func(each func(ctx context.Context, f func(row []byte) error) error) {
		tasks = append(tasks, func(ctx context.Context, conn *pgx.Conn) error {
			var list []byte
			var count int64
			flush := func() error {
				if _, err := r.call(ctx, conn, table, list); err != nil {
					return fmt.Errorf("load table %s: %w", qualified(rel.Schema, rel.Name), err)
				}
				r.advance(count, count)
				list, count = list[:0], 0
				return nil
			}
			err := each(ctx, func(row []byte) error {
				if list, count = shardproto.AppendRestoredRow(list, row), count+1; len(list) < copyBytes {
					return nil
				}
				return flush()
			})
			if err != nil || count == 0 {
				return err
			}
			return flush()
		})
	}
	rows := r.state.table(rel.OID)
	for chunks := range slices.Chunk(rows.base.Chunks, taskChunks) {
		add(func(ctx context.Context, f func([]byte) error) error {
			return r.state.eachBaseRow(ctx, rows, chunks, f)
		})
	}
	if rows.prefix != nil {
		add(func(_ context.Context, f func([]byte) error) error { return r.state.eachChangedRow(rows, f) })
	}
	return tasks, nil
}

// historyOf returns what a shard needs to tell which statements have changed a table's rows since the backup.
func historyOf(cat *catalog.Catalog, rel *catalog.Relation) *shardproto.TableHistory {
	h := &shardproto.TableHistory{Emptied: rel.LastEmptied(), Converted: rel.Rewrites.Columns}
	for _, d := range cat.Databases() {
		if d.Branch == nil {
			continue
		}
		for oid, inherited := range d.Branch.Tables {
			if inherited.Base == rel.OID {
				h.Heirs = append(h.Heirs, oid)
			}
		}
	}
	return h
}
