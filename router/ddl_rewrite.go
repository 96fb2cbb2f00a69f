package router

import (
	"context"
	"io"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// DDL that relocates rows, or backfills a global index, first reads all rows of the table and then writes
// them piece by piece. In between the rows are spooled: in memory up to work_mem, and then in a file.

// These bound the rows and bytes that such DDL writes at a time.
var (
	pieceRows  = threshold.Of("router.pieceRows", 4096, 8, 128)
	pieceBytes = threshold.Of[int64]("router.pieceBytes", 4<<20, 4<<10, 64<<10)
)

// takeOut locks the tables whose rows the statement relocates, and spools their rows into moved, unless the
// shards can exchange them directly. The shards delete them as part of the DDL.
func (d *definition) takeOut(ctx context.Context, after *catalog.Catalog, moved map[types.OID]*exec.Spool) error {
	for _, f := range d.change.Fills {
		if !f.TakesOut() {
			continue
		}
		rel, ok := d.before.ByOID(f.Table)
		if !ok {
			continue // made by the same statement
		}
		if rel.Materialized() {
			return types.Errorf("0A000", "cannot change the placement of materialized view %q", rel.Name).
				WithHint("Drop it, and create it again with the new options.")
		}
		name := sql.Name{rel.Schema, rel.Name}.String()
		if err := d.onShards(ctx, "LOCK TABLE "+name+" IN ACCESS EXCLUSIVE MODE"); err != nil {
			return err
		}
		if d.exchanges(f, after) {
			continue
		}
		rows := exec.NewSpool(d.env.Memory)
		moved[f.Table] = rows
		if err := d.readAll(ctx, rel, rows.Add); err != nil {
			return err
		}
	}
	return nil
}

// readAll reads a whole table over the transaction's own connections, and passes the rows to keep. Each has
// the columns that are not dropped, then its slot or cell, then its write time.
func (d *definition) readAll(ctx context.Context, rel *catalog.Relation, keep func(...types.Row) error) error {
	t := sqlOf(rel)
	var names []string
	var columns []ir.Col
	for _, i := range visibleAttrs(rel) {
		names = append(names, column(rel.Columns[i].Name))
		columns = append(columns, ir.Col{Type: rel.Columns[i].Type})
	}
	names, columns = append(names, "t.helios_slot", writeTimeOf(rel)), append(columns, ir.Col{Type: types.T(types.Int4OID)}, ir.Col{Type: types.T(types.Int8OID)})
	st := remote.Statement{SQL: "SELECT " + strings.Join(names, ", ") + " FROM " + t.name + " AS t", Result: remote.Binary}
	shards := serving(d.s.m)
	if rel.Placement.Strategy == catalog.Reference {
		shards = shards[:1]
	}
	d.t.r.stats.roundTrips.Add(1)
	streams := make([]*stream, 0, len(shards))
	defer func() {
		for _, x := range streams {
			x.close()
		}
	}()
	for _, id := range shards { // all shards start before the first is read
		l, err := d.s.link(ctx, id, writesPart)
		if err != nil {
			return err
		}
		sending, cancel := context.WithCancel(ctx)
		rows, lead, err := l.send(sending, d.s.settings, len(d.t.savepoints), []shardRequest{{Context: d.s.contextFor(l, nil), Statement: st}})
		if err != nil {
			cancel()
			return err
		}
		streams = append(streams, newStream(&stream{link: l, rows: rows, lead: lead[0], columns: columns, memory: d.env.Memory, cancel: cancel}))
	}
	for _, x := range streams {
		if err := x.each(ctx, keep); err != nil {
			return err
		}
	}
	return nil
}

// pieces decodes the spooled rows of readAll, and passes them to f in pieces of about pieceRows rows or
// pieceBytes bytes.
func pieces(ctx context.Context, rel *catalog.Relation, rows *exec.Spool, f func([]placed) error) error {
	attrs := visibleAttrs(rel)
	var piece []placed
	size := int64(0)
	for in := rows.Read(); ; {
		batch, err := in.Next(ctx)
		ended := err == io.EOF
		if err != nil && !ended {
			return err
		}
		for _, values := range batch {
			p := placed{row: make(types.Row, len(rel.Columns))}
			for i, c := range attrs {
				p.row[c] = values[i]
			}
			if slot := values[len(attrs)]; !slot.IsNull() {
				p.unit.N = uint32(slot.AsInt())
			}
			if written := values[len(attrs)+1]; !written.IsNull() {
				p.written = hlc.Timestamp(written.AsInt())
			}
			piece = append(piece, p)
		}
		size += rowsBytes(batch)
		if len(piece) > 0 && (ended || len(piece) >= pieceRows || size >= pieceBytes) {
			if err := f(piece); err != nil {
				return err
			}
			piece, size = nil, 0
		}
		if ended {
			return nil
		}
	}
}

// backfillGlobalIndex writes the entries of a new global unique index inside the DDL transaction. It fails
// with 23505 if two rows have equal keys.
func (d *definition) backfillGlobalIndex(ctx context.Context, table, index types.OID) error {
	rel, ok := d.t.draft.ByOID(table)
	if !ok {
		return nil // dropped by the same statement
	}
	x, ok := rel.IndexByOID(index)
	if !ok || x.Global == 0 {
		return nil
	}
	rows := exec.NewSpool(d.env.Memory)
	defer rows.Close() //nolint:errcheck // a temporary file
	progress, total, loaded := d.t.o.Info.BeginIndexBuild(table, index, false), int64(0), int64(0)
	defer progress.End()
	err := d.readAll(ctx, rel, func(batch ...types.Row) error {
		total += int64(len(batch))
		progress.Scanned(total)
		return rows.Add(batch...)
	})
	if err != nil {
		return err
	}
	k, err := d.s.globalIndex(ctx, rel, x)
	if err != nil {
		return err
	}
	return pieces(ctx, rel, rows, func(at []placed) error {
		progress.Loaded(loaded, total)
		loaded += int64(len(at))
		w := d.s.newBatch()
		if err := d.s.addKeys(w, []*globalIndex{k}, at); err != nil {
			return err
		}
		if err := w.run(ctx, false); err != nil {
			return notUnique(nameConstraint(d.s, rel, err), rel.Declared(x))
		}
		return nil
	})
}

// notUnique rewrites a duplicate key error as PostgreSQL's "could not create unique index". It returns other
// errors unchanged.
func notUnique(err error, x *catalog.Index) error {
	e := types.AsError(err)
	if e.Code != "23505" {
		return err
	}
	made := types.Errorf("23505", "could not create unique index %q", x.Name).
		WithDetail("%s", strings.Replace(e.Detail, " already exists.", " is duplicated.", 1))
	made.Schema, made.Table, made.Constraint = e.Schema, e.Table, e.Constraint
	return made
}

// putBack converts the rows that takeOut has spooled to the table's new definition, and inserts them with
// their original write times.
func (d *definition) putBack(ctx context.Context, f ddl.Fill, taken *exec.Spool) error {
	before, _ := d.before.ByOID(f.Table)
	rel, ok := d.t.draft.ByOID(f.Table)
	if !ok || taken.Len() == 0 {
		return nil
	}
	convert, err := exec.NewConverter(ctx, before, rel, f.Convert, binder.Env{
		Catalog: d.before, SearchPath: []string{"public"}, Functions: d.t.r.Functions(), Builtin: d.env.Builtin,
	})
	if err != nil {
		return err
	}
	env := *d.env
	env.Moved = true
	return pieces(ctx, before, taken, func(at []placed) error {
		rows, written := make([]types.Row, len(at)), make([]hlc.Timestamp, len(at))
		for i, p := range at {
			written[i] = p.written
			if rows[i], err = convert(p.row); err != nil {
				return err
			}
		}
		if rows, err = d.s.Insert(ctx, &env, &ir.Insert{Rel: rel}, rows, nil); err != nil {
			return err
		}
		return d.s.keepWriteTimes(ctx, rel, rows, written)
	})
}
