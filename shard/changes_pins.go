package shard

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A pin is a named timestamp that holds back garbage collection for a reader of history, such as a replication
// slot. A logged definition is a DDL statement recorded for the change stream. Both are versioned rows whose keys
// sort just after the catalog mark, the key that every catalog change writes. Every shard has them, and a joining
// shard copies them with the catalog. They do not create a new catalog version.
var (
	definitionPrefix = []byte{catalogcache.MarkKey[0], 'd'}
	pinPrefix        = []byte{catalogcache.MarkKey[0], 'p'}
)

func pinKey(name string) []byte { return append(slices.Clone(pinPrefix), name...) }

// pinState reads the pins that are applied on this node.
func pinState(s *Shard) (history.State, error) {
	s.mu.Lock()
	state := history.State{Now: s.Visible(), Floor: max(s.store().Horizon(), s.mu.lossy)}
	s.mu.Unlock()
	sn := s.store().Snapshot(state.Now, skipIntents)
	defer sn.Close()
	it := sn.Scan(pinPrefix, tablecodec.PrefixEnd(pinPrefix), false)
	defer it.Close()
	for it.Next() {
		p, err := history.Decode[history.Pin](it.Version().Value)
		if err != nil {
			return state, err
		}
		state.Pins = append(state.Pins, p)
	}
	return state, it.Err()
}

// pinnedHorizon returns the limit that pins put on garbage collection. A shard that has yet to join
// collects nothing, because it will receive versions for pins that it does not know. A shard that
// is short of disk space ignores pins: their readers then get an error.
func pinnedHorizon(s *Shard) hlc.Timestamp {
	s.mu.Lock()
	joining := s.mu.roster.m != nil && !s.mu.roster.joined(s.opts.ID)
	s.mu.Unlock()
	if joining {
		return 0
	}
	state, err := pinState(s)
	if err != nil {
		s.logger.Warn("read pins", "err", err)
		return 0
	}
	oldest := state.Oldest()
	if oldest != hlc.Max && s.Cramped() {
		s.logger.Warn("the disk is nearly full: garbage collection ignores replication slots and pins", "shard", s.opts.ID)
		return hlc.Max
	}
	return oldest
}

// logDefinition writes a DDL statement and its effects into the transaction, for the change stream. It does nothing
// if no pin exists. Every transaction numbers its statements from 1 and so reuses the same keys: older statements
// are older versions of those keys, which garbage collection removes.
func logDefinition(t *Tx, stmt sql.Statement, path []string, before *catalog.Catalog, change ddl.Change) error {
	state, err := pinState(t.e.Shard)
	if err != nil || len(state.Pins) == 0 {
		return err
	}
	d := history.Definition{Database: before.Database().OID}
	if text := sql.Print(ddl.Effective(stmt)); ddl.Replayable(stmt) && text != t.logged.rest {
		d.Statement, d.Role, d.SearchPath = sql.Print(ddl.Qualified(ddl.Effective(stmt), before, path)), t.o.Info.User(), path
	}
	if before.Database().Region != nil || d.Statement != "" {
		d.Settings = session.ReplaySettings(t.o.Info, t.functions)
	}
	if change.Rest != nil {
		t.logged.rest = sql.Print(ddl.Effective(change.Rest))
	} else if _, between := stmt.(*sql.Truncate); !between { // a router empties the table before it sends the rest
		t.logged.rest = ""
	}
	for _, f := range change.Fills {
		rewrites := f.Kind == ddl.FillReplace || f.Kind == ddl.FillConvert
		if old, ok := before.ByOID(f.Table); rewrites && ok && !f.Retires && t.draft.Released(old.StorageID()) {
			continue // the stream pairs the rows of both storages, as it does for any move
		}
		if rewrites || f.Kind == ddl.FillEmpty {
			d.Emptied = append(d.Emptied, f.Table)
		}
		if rewrites {
			d.Rewritten = append(d.Rewritten, f.Table)
		}
	}
	var relocated []types.OID
	for _, rel := range change.Edit.Relations() {
		old, ok := before.ByOID(rel.OID)
		if !ok || rel.Kind != catalog.KindTable || rel.Hidden {
			continue
		}
		d.Defaults = append(d.Defaults, computedDefaults(old, rel)...)
		if unfilled := unfilledColumns(old, rel, change.Then); unfilled != nil {
			d.Backfilled = append(d.Backfilled, rel.OID)
			if before.Database().Region == nil {
				d.Defaults = append(d.Defaults, unfilled...)
			}
		}
		if unitClass(old) != unitClass(rel) && old.StorageID() == rel.StorageID() {
			relocated = append(relocated, types.OID(rel.StorageID()))
		}
	}
	if relocated != nil {
		d.Relocated = relocation(t.e.Shard, relocated)
	}
	t.logged.count++
	return t.tx.Put(binary.BigEndian.AppendUint32(slices.Clone(definitionPrefix), t.logged.count), history.Encode(d))
}

// loggedDefinitions tracks the statements that one transaction has logged for the change stream.
type loggedDefinitions struct {
	count uint32
	rest  string // the remaining steps of the last ALTER TABLE, which its logged text already includes
}

// computedDefaults returns the values that existing rows got for the columns that rel adds to old. It omits columns
// whose default is a literal.
func computedDefaults(old, rel *catalog.Relation) (out []history.Default) {
	for _, c := range rel.Columns[min(len(old.Columns), len(rel.Columns)):] {
		e := c.DefaultExpr()
		if cast, ok := e.(*sql.Cast); ok {
			e = cast.Arg
		}
		if _, literal := e.(*sql.Literal); c.Missing != "" && !literal && !c.Dropped {
			out = append(out, history.Default{Schema: rel.Schema, Table: rel.Name, Column: c.Name, Value: c.Missing})
		}
	}
	return out
}

// unfilledColumns returns the columns that rel adds to old and that the follow-up UPDATE then fills, each with the
// value history.Unfilled. It returns nil if the table has a declared primary key. Without such a key, a consumer of
// the change stream finds a row by all its old values, so it must not compute the new columns itself.
func unfilledColumns(old, rel *catalog.Relation, then sql.Statement) (out []history.Default) {
	update, ok := then.(*sql.Update)
	if !ok || rel.PrimaryKey == nil || !rel.PrimaryKey.Hidden {
		return nil
	}
	for _, c := range rel.Columns[min(len(old.Columns), len(rel.Columns)):] {
		if c.Generated == 0 && slices.ContainsFunc(update.Set, func(a sql.Assign) bool { return slices.Contains(a.Columns, c.Name) }) {
			out = append(out, history.Default{Schema: rel.Schema, Table: rel.Name, Column: c.Name, Value: history.Unfilled})
		}
	}
	return out
}

// unitClass returns what the unit numbers in a table's row keys denote: catalog.Hash for slots, catalog.Range
// for the table's own units, or catalog.Reference.
func unitClass(rel *catalog.Relation) catalog.Strategy {
	switch rel.Placement.Strategy {
	case catalog.Range, catalog.Geo, catalog.Vector:
		return catalog.Range
	case catalog.Reference:
		return catalog.Reference
	}
	return catalog.Hash
}

// relocation returns a record for the change stream with the total number of ownership changes, as this shard knows
// them, of the hash slots and of the given tables' units. checkRelocations compares the total with a later one to
// detect moves.
func relocation(s *Shard, tables []types.OID) *history.Relocation {
	r := &history.Relocation{Tables: tables, Shard: uint16(s.opts.ID)}
	s.mu.Lock()
	defer s.mu.Unlock()
	for u, x := range s.mu.units.state {
		if u.Space == 0 || slices.Contains(tables, types.OID(u.Space)) {
			r.Moves += uint64(max(x.Epoch, 1) - 1)
		}
	}
	return r
}

// checkRelocations returns a history.ErrLost error if a table changed its placement strategy after r.After while
// keeping its storage id, and units have moved between shards since that change.
func checkRelocations(s *Shard, r history.Request) error {
	if r.Ownership == 0 || hlc.Timestamp(s.Catalog().Version()) <= r.After {
		return nil
	}
	it := s.store().Versions(storage.Export{Lo: definitionPrefix, Hi: tablecodec.PrefixEnd(definitionPrefix), Above: r.After})
	defer it.Close()
	for it.Next() {
		d, err := history.Decode[history.Definition](it.Version().Value)
		if err != nil {
			return err
		}
		if d.Relocated == nil || r.Database != 0 && r.Database != d.Database {
			continue
		}
		if now := relocation(s, d.Relocated.Tables); now.Shard != d.Relocated.Shard || now.Moves != d.Relocated.Moves {
			return history.ErrLost("ALTER TABLE changed a table's placement strategy, and rows moved between shards before the earlier changes were read.")
		}
	}
	return it.Err()
}

// spaceOf returns the placement.Unit.Space of a table's units.
func spaceOf(rel *catalog.Relation) uint32 {
	if unitClass(rel) == catalog.Hash {
		return 0
	}
	return rel.Space()
}
