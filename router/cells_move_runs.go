package router

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A training moves rows in sorted runs. The shards list the keys of the rows that belong elsewhere, the router
// sorts them by their new keys, and each transaction moves a run of neighbours in that order. The destination
// shard can then ingest the vectors as a sorted table. The list is only a hint: the shard that has a row locks
// the row, and then decides which cell it belongs in.

const (

	// runTries bounds the attempts to move one run, before the pass starts anew.
	runTries = 5
)

var (
	// One round of a runMover lists about listedMax rows, and at most listedPerCell of each cell.
	listedMax     = threshold.Of("router.listedMax", 1<<20, 256, 4<<10)
	listedPerCell = threshold.Of("router.listedPerCell", 1<<16, 16, 256)
	// runBytes is the target size of a run: large enough for the store to ingest the run as a sorted table, and
	// small enough that the shard need not split its commit into parts.
	runBytes   = threshold.Of("router.runBytes", 3<<19, 2<<10, 32<<10)
	runRowsMax = threshold.Of("router.runRowsMax", 1024, 4, 64)
)

// strayRow is a row that belongs in another cell.
type strayRow struct {
	to  uint32
	key []byte // its present cell and its primary key
}

func (r strayRow) from() uint32 { return binary.BigEndian.Uint32(r.key) }

// runMover moves a training's misplaced rows to their cells in sorted runs. Each goroutine works with its own
// copy.
type runMover struct {
	trainer
	pass *movingRows
}

// moveAll moves the misplaced rows of sources, each of which must be a single cell. It works in rounds that
// list some rows and then move them, and leaves locked rows to the next pass.
func (v runMover) moveAll(ctx context.Context, sources []source) error {
	for len(sources) > 0 {
		before := v.pass.moved.Load()
		rows, unread, unfinished, err := v.list(ctx, sources)
		if err == nil {
			err = v.moveListed(ctx, rows)
		}
		if err != nil {
			return err
		}
		if sources = unread; v.pass.moved.Load() > before { // else the same rows might be listed again
			sources = append(sources, unfinished...)
		}
	}
	return nil
}

// list reads the keys and destinations of about listedMax misplaced rows. unread are the sources that it has
// not reached, and unfinished are those whose listing was cut off by the limit for one cell.
func (v runMover) list(ctx context.Context, sources []source) (rows []strayRow, unread, unfinished []source, err error) {
	for unread = sources; len(unread) > 0 && len(rows) < listedMax && err == nil; {
		m, mapErr := v.r.clusterMap()
		if mapErr != nil {
			return nil, nil, nil, mapErr
		}
		tx := v.r.internal(v.rel.Database)
		w := (&statement{t: tx, r: v.r, m: m, settings: tx.settings()}).newBatch()
		w.reads = true
		var later []source
		for _, from := range unread {
			if w.shards[from.shard] != nil { // one cell of each shard at a time
				later = append(later, from)
				continue
			}
			w.add(from.shard, v.listing(from), shardproto.Cells{v.rel.OID: from.cells}, func(a answer) (err error) {
				if rows, from.resume, err = v.appendListed(rows, from.cells[0], a); len(a.rows) == v.perCell() {
					unfinished = append(unfinished, from)
				}
				return err
			})
		}
		err = v.pass.job.step(ctx, func() error { return w.run(ctx, false) })
		unread = later
	}
	return rows, unread, unfinished, err
}

// listing returns the query for the primary key and the destination cell of a source's misplaced rows.
func (v runMover) listing(from source) remote.Statement {
	t := sqlOf(v.rel)
	where, params := v.remainingWhere(from)
	return remote.Statement{Params: params, Result: remote.Binary, SQL: fmt.Sprintf("SELECT %s, coalesce(%s, 0) FROM %s AS t%s LIMIT %d",
		t.keyList(), shardproto.CellFor(v.rel.OID, v.vector()), t.name, where, v.perCell())}
}

func (v runMover) perCell() int { return cmp.Or(v.listedMost, listedPerCell) }

// appendListed decodes a shard's reply to the query of runMover.listing for one cell, and appends the listed
// rows to rows. last is the first primary key column of the last listed row, at which the next listing resumes.
func (v runMover) appendListed(rows []strayRow, cell uint32, a answer) (_ []strayRow, last types.Value, err error) {
	keys, row := v.rel.PrimaryKey.Keys, make(types.Row, len(v.rel.Columns))
	var columns []ir.Col
	for _, k := range keys {
		columns = append(columns, ir.Col{Type: v.rel.Columns[k.Column-1].Type})
	}
	columns = append(columns, ir.Col{Type: types.T(types.Int4OID)})
	for _, raw := range a.rows {
		values, err := decode(columns, raw)
		if err != nil {
			return nil, last, err
		}
		for i, k := range keys {
			row[k.Column-1] = values[i]
		}
		key := tablecodec.AppendPrimaryKey(binary.BigEndian.AppendUint32(make([]byte, 0, 16), cell), v.rel, row)
		rows, last = append(rows, strayRow{uint32(values[len(keys)].AsInt()), key}), values[0]
	}
	return rows, last, nil
}

// moveListed moves rows in the order of their new keys, with one worker for each shard that gets some.
func (v runMover) moveListed(ctx context.Context, rows []strayRow) error {
	m, err := v.r.clusterMap()
	if err != nil {
		return err
	}
	slices.SortFunc(rows, func(a, b strayRow) int { return cmp.Or(cmp.Compare(a.to, b.to), bytes.Compare(a.key[4:], b.key[4:])) })
	byShard := map[cluster.ShardID][]strayRow{}
	for _, row := range rows {
		owner, _ := m.Cell(v.rel.Space(), row.to)
		byShard[owner.Shard] = append(byShard[owner.Shard], row)
	}
	var g errgroup.Group // without a context: one worker's error does not cancel the others
	for _, own := range byShard {
		g.Go(func() error { return v.moveRuns(ctx, own) })
	}
	return g.Wait()
}

// moveRuns cuts sorted rows into runs, and moves one after the other.
func (v runMover) moveRuns(ctx context.Context, rows []strayRow) (err error) {
	rowBytes := max(4*v.dims(), runBytes/runRowsMax)
	for try := 1; len(rows) > 0; try++ {
		run := rows[:min(len(rows), max(1, runBytes/rowBytes))]
		var moved []movedRow
		err = v.pass.job.step(ctx, func() error {
			return v.inMove(ctx, func(ctx context.Context, s *statement) (_ bool, err error) {
				moved, err = moveRun(ctx, s, v.rel, run)
				return len(moved) > 0, err
			})
		})
		if err != nil {
			if try == runTries || !v.prepareRetry(ctx, err) {
				return err
			}
			continue
		}
		size := 0
		for _, m := range moved {
			size += len(m.element.AsBytes())
			if m.Stored && m.row[v.rel.Placement.VectorColumn-1].IsNull() {
				size += 4 * v.dims()
			}
		}
		if len(moved) > 0 {
			rowBytes = max(size/len(moved), runBytes/runRowsMax)
		}
		v.pass.moved.Add(int64(len(moved)))
		rows, try = rows[len(run):], 0
	}
	return nil
}

// movedRow is a row that its shard has taken out of its cell.
type movedRow struct {
	shardproto.RowMove
	row     types.Row
	element types.Value // as the shard has sent it
}

// moveRun moves the rows of a run that are still in their old cells and not locked, and returns them. They
// keep their write times, and their global index entries, boundary replicas and shadow rows are updated.
func moveRun(ctx context.Context, s *statement, rel *catalog.Relation, run []strayRow) ([]movedRow, error) {
	c, err := newChangeBatch(ctx, s, rel, nil, nil)
	if err != nil {
		return nil, err
	}
	if id, err := s.owner(placement.Unit{Space: rel.Space(), N: run[0].to}); err == nil { // else the hint is outdated
		if _, err := s.link(ctx, id, writesPart); err != nil { // the first written shard needs no intents
			return nil, err
		}
	}
	moved, err := takeRun(ctx, c, run)
	if err != nil {
		return nil, err
	}
	c.carried = true
	arriving, written := map[cluster.ShardID][]types.Value{}, make([]hlc.Timestamp, len(moved))
	for i, m := range moved {
		old, oldErr := s.whereIs(c.placer, rel, m.row, int32(m.From))
		fresh, err := s.whereIs(c.placer, rel, m.row, int32(m.To))
		if err := errors.Join(oldErr, err); err != nil {
			return nil, err
		}
		c.changes, c.old, c.fresh = append(c.changes, exec.Change{Old: m.row, New: m.row}), append(c.old, old), append(c.fresh, fresh)
		c.moves, c.done, written[i] = append(c.moves, true), append(c.done, true), m.Written
		if !m.Stored {
			arriving[fresh.shards[0]] = append(arriving[fresh.shards[0]], m.element)
		}
	}
	w := s.newBatch()
	for id, elements := range arriving {
		w.add(id, remote.Statement{SQL: shardproto.ReceiveRows, Params: []remote.Param{
			oidParam(rel.OID), param(rowListType, types.NewArray(types.ByteaOID, elements)),
		}}, nil, nil)
	}
	if err := c.finishChanges(ctx, w); err != nil {
		return nil, err
	}
	return moved, s.writeShadow(ctx, rel, nil, placedRows(c.fresh), written...)
}

// takeRun has the source shards lock a run's rows and take them out of their cells, by helios.rehome_rows,
// and returns those rows.
func takeRun(ctx context.Context, c *changeBatch, run []strayRow) (moved []movedRow, err error) {
	rel, byShard := c.t.rel, map[cluster.ShardID][]types.Value{}
	for _, row := range run {
		if owner, ok := c.s.m.Cell(rel.Space(), row.from()); ok { // else another training has emptied it
			byShard[owner.Shard] = append(byShard[owner.Shard], types.Bytes(row.key))
		}
	}
	whole := rel.Placement.Shadow != 0 || c.placer.Borders() != nil ||
		slices.ContainsFunc(c.keys, func(k *globalIndex) bool { return !k.survives([]int{int(rel.Placement.VectorColumn) - 1}) })
	w, columns := c.s.newBatch(), columnTypes(rel)
	for id, keys := range byShard {
		w.add(id, remote.Statement{SQL: shardproto.RehomeRows, Result: remote.Binary, Params: []remote.Param{
			oidParam(rel.OID), param(rowListType, types.NewArray(types.ByteaOID, keys)), param(types.T(types.BoolOID), types.Bool(whole)),
		}}, nil, firstRow(func(raw [][]byte) error {
			list, err := types.ParseBinary(rowListType, raw[0])
			if err != nil {
				return err
			}
			for _, element := range list.AsArray().Elems {
				m := movedRow{row: make(types.Row, len(columns)), element: element}
				var stored []byte
				if m.RowMove, stored, err = shardproto.CutRowMove(element.AsBytes()); err == nil {
					_, err = types.DecodeRow(m.row, stored, columns, nil)
				}
				if err != nil {
					return err
				}
				moved = append(moved, m)
			}
			return nil
		}))
	}
	err = w.run(ctx, false)
	return moved, err
}
