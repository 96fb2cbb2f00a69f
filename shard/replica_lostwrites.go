package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// A failover in async mode, or one that an operator forced, may lose acknowledged writes. The old primary
// still has them in its log. Before it follows the new primary and truncates its log, it saves these records;
// the view helios.lost_writes shows them.

// lostDir is the directory with one file for each truncation of the log, holding the lost transactions'
// records verbatim. Only operators delete them.
const lostDir = "lost"

// lostShown bounds the bytes of saved log records that LostWrites reads, and separately the bytes of rows that
// repairs have saved, because it holds them all in memory.
const lostShown = 64 << 20

// KeepLost durably saves the transactions that the log holds from an LSN on, before the log is truncated
// there. It includes those that were prepared before that LSN and committed after it.
func (s *Shard) KeepLost(ctx context.Context, from wal.LSN) error {
	end := s.log.End()
	if err := s.log.WaitFlushed(ctx, end); err != nil {
		return err
	}
	start := s.log.Start()
	if from < start {
		s.logger.Warn("a failover rolled back more than this node's log still holds", "from", from, "log", start)
		from = start
	}
	committed, err := s.committedFrom(ctx, from, end)
	if err != nil {
		return err
	}
	file := &lostFile{disk: s.opts.FS, dir: s.opts.FS.PathJoin(s.opts.Dir, lostDir)}
	if len(committed) > 0 {
		err = s.eachRecord(ctx, start, from, func(rec wal.Record, raw []byte) error {
			if rec.Type != wal.TypePrepare {
				return nil
			}
			p, err := record.DecodePrepared(rec.Payload)
			if err != nil || !committed[record.WholeGID(p.GID)] {
				return err
			}
			return file.add(rec, raw)
		})
	}
	if err == nil {
		err = s.eachRecord(ctx, from, end, func(rec wal.Record, raw []byte) error {
			if !hasWrites(rec.Type) {
				return nil
			}
			return file.add(rec, raw)
		})
	}
	if err != nil {
		return errors.Join(err, file.discard())
	}
	if file.records == 0 {
		return nil
	}
	s.logger.Warn("a failover rolled back writes that may have been acknowledged: see helios.lost_writes",
		"records", file.records, "from", from, "file", file.path)
	return file.keep()
}

// committedFrom returns the gids of the two-phase transactions that commit in the log between from and end.
func (s *Shard) committedFrom(ctx context.Context, from, end wal.LSN) (map[string]bool, error) {
	out := map[string]bool{}
	err := s.eachRecord(ctx, from, end, func(rec wal.Record, _ []byte) error {
		switch rec.Type {
		case wal.TypeDecision:
			d, err := record.DecodeDecision(rec.Payload)
			if err == nil && d.State == twophase.Committed {
				out[d.GID] = true
			}
			return err
		case wal.TypeResolve:
			r, err := record.DecodeResolution(rec.Payload)
			if err == nil && rec.Time != 0 {
				out[record.WholeGID(r.GID)] = true
			}
			return err
		}
		return nil
	})
	return out, err
}

// eachRecord calls f with each log record between two LSNs, and its encoded bytes.
func (s *Shard) eachRecord(ctx context.Context, from, end wal.LSN, f func(rec wal.Record, raw []byte) error) error {
	r, err := s.log.ReadFrom(from)
	if err != nil {
		return err
	}
	defer r.Close()
	for r.Pos() < end {
		at, raw, err := r.NextBytes(ctx, 1<<20)
		if err != nil {
			return err
		}
		for len(raw) > 0 && at < end {
			rec, err := wal.DecodeRecord(raw, at)
			if err != nil {
				return err
			}
			n := int(rec.End() - rec.LSN)
			if err := f(rec, raw[:n]); err != nil {
				return err
			}
			at, raw = rec.End(), raw[n:]
		}
	}
	return nil
}

func hasWrites(t wal.Type) bool {
	return t == wal.TypeTxn || t == wal.TypePrepare || t == wal.TypeDecision || t == wal.TypeResolve
}

// lostFile writes one file of lostDir. The file is created with its first record.
type lostFile struct {
	vfs.File
	disk    vfs.FS
	dir     string
	path    string
	records int
}

func (f *lostFile) add(rec wal.Record, raw []byte) error {
	if f.records == 0 {
		if err := f.create(rec); err != nil {
			return err
		}
	}
	f.records++
	_, err := f.Write(raw)
	return err
}

// create creates the file under a temporary name. The name is derived from the first record's LSN and term,
// so a retry after a crash produces the same file.
func (f *lostFile) create(first wal.Record) (err error) {
	if err := f.disk.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	f.path = f.disk.PathJoin(f.dir, fmt.Sprintf("%016x-%d.log", uint64(first.LSN), first.Term))
	f.File, err = f.disk.Create(f.path+".tmp", vfs.WriteCategoryUnspecified)
	return err
}

func (f *lostFile) discard() error {
	if f.File == nil {
		return nil
	}
	return errors.Join(f.Close(), f.disk.Remove(f.path+".tmp"))
}

func (f *lostFile) keep() error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := f.disk.Rename(f.path+".tmp", f.path); err != nil {
		return err
	}
	return errors.Join(syncDir(f.disk, f.dir), syncDir(f.disk, f.disk.PathDir(f.dir)))
}

func syncDir(disk vfs.FS, path string) error {
	d, err := disk.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// LostWrite is a change that may have been acknowledged to a client, and that a failover rolled back.
type LostWrite struct {
	Term      uint32 // of the primary that wrote it
	LSN       wal.LSN
	Committed time.Time // by that primary's clock
	Bytes     int       // of the log record
	Table     string    // with its schema; empty: a definition, or a table that is not known
	Operation string    // write, delete, truncate, definition, or saved for a row that a repair has replaced
	Row       string    // JSON: the row as written, or the key of a deleted one; empty: not known
}

// LostWrites returns all writes that failovers have rolled back on this node, in log order, and then the rows
// that repairs have saved. A table that the lost records defined appears with its names from there, and other
// tables with their current names.
func (s *Shard) LostWrites(ctx context.Context) ([]LostWrite, error) {
	dir := s.opts.FS.PathJoin(s.opts.Dir, lostDir)
	names, err := s.opts.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	var out []LostWrite
	size, savedSize := 0, 0
	for _, name := range names {
		if strings.HasSuffix(name, ".tsv") {
			data, err := readAll(s.opts.FS, s.opts.FS.PathJoin(dir, name), lostShown-savedSize)
			if types.CodeOf(err) == "54000" { // one row without values stands for the file
				out = append(out, LostWrite{Operation: "saved"})
			} else if err != nil {
				return nil, err
			} else {
				out, savedSize = append(out, decodeSavedRows(s.Catalog(), name, data)...), savedSize+len(data)
			}
			continue
		}
		if !strings.HasSuffix(name, ".log") {
			continue // incomplete after a crash; its records were then still in the log
		}
		data, err := readAll(s.opts.FS, s.opts.FS.PathJoin(dir, name), lostShown-size)
		if err != nil {
			return nil, err
		}
		size += len(data)
		writes, err := s.decodeLostFile(ctx, data)
		if err != nil {
			return nil, types.Errorf("XX001", "%s: %w", s.opts.FS.PathJoin(dir, name), err)
		}
		out = append(out, writes...)
	}
	return out, nil
}

func readAll(disk vfs.FS, path string, most int) ([]byte, error) {
	f, err := disk.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, int64(most)+1))
	if len(data) > most {
		err = types.Errorf("54000", "failovers rolled back more writes than can be listed").
			WithHint("The records are in %s, in the format of docs/format/records.md.", path)
	}
	return data, errors.Join(err, f.Close())
}

// lostRecord is a saved log record with its decoded writes.
type lostRecord struct {
	wal.Record
	batch *storage.Batch
}

// decodeLostFile decodes the writes in one file of lostDir. It omits prepared transactions that were later
// rolled back.
func (s *Shard) decodeLostFile(ctx context.Context, data []byte) (out []LostWrite, err error) {
	records, err := lostRecords(data)
	if err != nil {
		return nil, err
	}
	tables, err := lostTables(records)
	if err != nil {
		return nil, err
	}
	anchors := lostAnchors{store: s.store(), written: map[string][]byte{}}
	for _, rec := range records {
		out = append(out, s.lostWritesOf(ctx, rec, tables, anchors)...)
	}
	return out, nil
}

func lostRecords(data []byte) (out []lostRecord, err error) {
	undone := map[wal.LSN]bool{}
	prepared := map[string][]wal.LSN{}
	for len(data) > 0 {
		if len(data) < wal.HeaderBytes {
			return nil, record.ErrDamaged
		}
		rec, err := wal.DecodeRecord(data, wal.LSN(binary.LittleEndian.Uint64(data[8:])))
		if err != nil {
			return nil, err
		}
		data = data[rec.End()-rec.LSN:]
		t, err := record.Decode(rec)
		if err != nil {
			return nil, err
		}
		switch rec.Type {
		case wal.TypePrepare:
			whole := record.WholeGID(t.GID)
			prepared[whole] = append(prepared[whole], rec.LSN)
		case wal.TypeDecision:
			if t.State != twophase.Committed {
				undo(undone, prepared[t.GID])
				continue
			}
		case wal.TypeResolve:
			if rec.Time == 0 {
				undo(undone, prepared[record.WholeGID(t.GID)])
			}
			continue
		}
		if t.Batch == nil { // KeepLost writes no record of such a type
			return nil, record.ErrDamaged
		}
		out = append(out, lostRecord{rec, t.Batch})
	}
	return slices.DeleteFunc(out, func(r lostRecord) bool { return undone[r.LSN] }), nil
}

// lostTable is a table definition found in a lost record.
type lostTable struct {
	from wal.LSN
	*catalog.Relation
}

// lostTables returns the table definitions in the lost records, by storage id and in log order. The history
// that continued without them may have reused a lost table's id.
func lostTables(records []lostRecord) (map[catalog.StorageID][]lostTable, error) {
	out := map[catalog.StorageID][]lostTable{}
	for _, rec := range records {
		for op := range rec.batch.Ops() {
			if !catalogcache.Touches(op) || op.Key[0] != tablecodec.CatalogTag || op.Tombstone {
				continue
			}
			rel, err := catalog.ParseRelation(op.Key[1:], op.Value)
			if err != nil {
				return nil, err
			}
			if rel != nil {
				out[rel.StorageID()] = append(out[rel.StorageID()], lostTable{rec.LSN, rel})
			}
		}
	}
	return out, nil
}

// lostTable returns the definition of the table that a lost record wrote to: the one in force at that record,
// else the current one, else the first that follows it (a large transaction logs its first rows before its
// definitions).
func (s *Shard) lostTable(id catalog.StorageID, at wal.LSN, lost map[catalog.StorageID][]lostTable) (*catalog.Relation, bool) {
	all := lost[id]
	now, ok := s.Catalog().ByStorage(id)
	if len(all) == 0 || ok && at < all[0].from && now.Name == all[0].Name { // the lost definition is a later change of the same table
		return now, ok
	}
	last := 0
	for i, t := range all {
		if t.from <= at {
			last = i
		}
	}
	return all[last].Relation, true
}

func undo(undone map[wal.LSN]bool, records []wal.LSN) {
	for _, lsn := range records {
		undone[lsn] = true
	}
}

// lostAnchors finds the vectors that lost updates refer to: in an earlier lost record, or else in the store.
type lostAnchors struct {
	store   *storage.Store
	written map[string][]byte // by key, the last whole row of the lost records so far
}

// resolve returns op, or for a patch whose anchor it finds, a put of the whole row. Ops must come in log order.
func (a lostAnchors) resolve(op storage.Op) storage.Op {
	if op.Kind != storage.OpPatch {
		a.written[string(op.Key)] = op.Value
		return op
	}
	whole, err := op.Whole(a.written[string(op.Key)])
	if err != nil {
		at, _ := op.Patch()
		anchor, _, _ := a.store.Anchor(op.Key, at) // Whole refuses a missing one
		whole, err = op.Whole(anchor)
	}
	if err == nil {
		op.Kind, op.Value = storage.OpPut, whole
	}
	return op
}

// lostWritesOf returns a LostWrite for each row that a record wrote, and a single one for all its catalog
// changes.
func (s *Shard) lostWritesOf(ctx context.Context, rec lostRecord, tables map[catalog.StorageID][]lostTable, anchors lostAnchors) (out []LostWrite) {
	defined := false
	for op := range rec.batch.Ops() {
		w := LostWrite{
			Term: rec.Term, LSN: rec.LSN, Committed: time.UnixMilli(hlc.Timestamp(rec.Time).Millis()).UTC(), Bytes: int(rec.End() - rec.LSN),
			Operation: "write",
		}
		switch {
		case catalogcache.Touches(op):
			if w.Operation = "definition"; defined {
				continue
			}
			defined = true
		case len(op.Key) < tablecodec.UnitPrefixBytes || op.Key[0] != tablecodec.RowTag:
			continue // index entries, locks and metadata
		case op.Kind == storage.OpDeleteRange:
			w.Operation = "truncate"
		case cluster.IsBorder(tablecodec.UnitOfRowKey(op.Key)):
			continue // a boundary replica
		case op.Tombstone:
			w.Operation = "delete"
		}
		if !catalogcache.Touches(op) {
			rel, ok := s.lostTable(tablecodec.TableOfRowKey(op.Key), rec.LSN, tables)
			if ok && rel.Hidden {
				continue
			}
			if ok {
				w.Table = rel.Schema + "." + rel.Name
				w.Row = s.lostRow(ctx, rel, anchors.resolve(op))
			}
		}
		out = append(out, w)
	}
	return out
}

// lostRow returns a written row, or the primary key of a deleted one, as JSON. It returns "" if the table has
// changed too much to decode it. For a patch it omits the vectors that the update has left as they were.
func (s *Shard) lostRow(ctx context.Context, rel *catalog.Relation, op storage.Op) string {
	if op.Kind == storage.OpDeleteRange {
		return ""
	}
	t, err := tablecodec.CompileColumns(ctx, s.Catalog(), rel)
	if err != nil {
		return ""
	}
	shown := rel.Columns
	if op.Kind == storage.OpPatch {
		_, op.Value = op.Patch()
	}
	row := make(types.Row, len(shown))
	if op.Tombstone {
		shown = nil
		rest := op.Key[tablecodec.UnitPrefixBytes:]
		for _, k := range rel.PrimaryKey.Keys {
			c := rel.Columns[k.Column-1]
			shown = append(shown, c)
			if row[k.Column-1], rest, err = types.DecodeKey(rest, c.Type, k.Desc); err != nil {
				return ""
			}
		}
		slices.SortFunc(shown, func(a, b catalog.Column) int { return cmp.Compare(a.Num, b.Num) })
	} else if row, err = t.Decode(op.Value, nil); err != nil {
		return ""
	}
	text := []byte{'{'}
	for _, c := range shown {
		if c.Dropped || c.Hidden || op.Kind == storage.OpPatch && t.Omits(row, int(c.Num-1)) {
			continue
		}
		if len(text) > 1 {
			text = append(text, ',')
		}
		text = append(types.AppendJSONString(text, c.Name), ':')
		text = (&builtin.Context{}).AppendJSON(text, c.Type.OID, row[c.Num-1])
	}
	return string(append(text, '}'))
}
