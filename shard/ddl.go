package shard

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// DDL runs a schema change in the transaction, and returns its command tag.
func (t *Tx) DDL(ctx context.Context, stmt sql.Statement, env *exec.Env) (string, error) {
	m := t.c.takeContext()
	t.defining = m
	if m.GID != "" {
		t.e.enlist(t, m.GID)
	}
	if err := cmp.Or(t.e.pipeline.Serving(), t.writable()); err != nil {
		return "", t.failoverError(err, !t.tx.Dirty())
	}
	if !t.e.seesWholeCluster(t.o.Info) {
		return "", errNeedsRouter("changing the schema")
	}
	if tag, ok, err := t.maintain(ctx, stmt, env.Builtin.SearchPath); ok {
		return tag, err
	}
	if err := t.takeDefinitionSettings(env.Builtin); err != nil {
		return "", err
	}
	before, change, err := definer{t, stmt, env}.run(ctx)
	if err != nil {
		return "", err
	}
	t.functions = env.Builtin
	if t.o.Info.Login != RouterRole && slices.ContainsFunc(change.Fills, func(f ddl.Fill) bool { return f.Kind == ddl.FillKeys }) {
		return "", errNeedsRouter("creating a global unique index")
	}
	if t.o.Info.Login != RouterRole && change.SetsPolicy {
		return "", types.Errorf("0A000", "helios.range_interval and helios.retention need a router, which applies them")
	}
	for _, n := range change.Notices {
		t.o.Info.Notice(n)
	}
	if err := ddl.LogInBranch(change, stmt, t.o.Info.User(), env.Builtin.SearchPath, session.ReplaySettings(t.o.Info, env.Builtin)); err != nil {
		return "", err
	}
	if err := t.declareLocks(ctx, stmt, before, change.Edit); err != nil {
		return "", err
	}
	draft := t.draft
	if err = t.alter(ctx, before, change); err == nil && t.draft != draft { // else IF EXISTS made it do nothing
		err = logDefinition(t, stmt, env.Builtin.SearchPath, before, change)
	}
	if err != nil {
		return "", err
	}
	if env.Log != nil {
		env.Log.Online = change.Online
	}
	if env.Log != nil && !isRouter(t.o.Info) { // else the router checks the rows of all shards
		env.Log.Added = append(env.Log.Added, change.Keys...)
	}
	if t.o.Info.Login == RouterRole { // the router runs follow-up statements itself, because they concern all shards
		return change.Tag, nil
	}
	count, err := t.runFollowUp(ctx, change.Then, env)
	if err == nil && change.Rest != nil {
		return t.DDL(ctx, change.Rest, env)
	}
	if change.Tag == "SELECT" {
		change.Tag += " " + strconv.FormatInt(count, 10)
	}
	return change.Tag, err
}

// takeDefinitionSettings consumes the settings that a router sent for the next definition: the client's
// session, which functions in the definition must see, the permission to bulk load, and the protocol version.
func (t *Tx) takeDefinitionSettings(functions *builtin.Context) error {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.defining.bulk, t.c.mu.bulk = t.c.mu.bulk, false
	if t.defining.version, t.c.mu.version = t.c.mu.version, 0; t.o.Info.Login != RouterRole {
		t.defining.version = t.e.o.protocol()
	}
	text := t.c.mu.asked
	if t.c.mu.asked = ""; text == "" {
		return nil
	}
	return session.AskClient(functions, text)
}

// runFollowUp runs the follow-up statement of a schema change, if there is one, such as the one that fills a
// new table or column. It returns the row count.
func (t *Tx) runFollowUp(ctx context.Context, stmt sql.Statement, env *exec.Env) (int64, error) {
	if stmt == nil {
		return 0, nil
	}
	env.Builtin = session.Renewed(env.Builtin)
	q, err := plan.Bind(stmt, binder.Env{
		Catalog: t.Catalog(), SearchPath: env.Builtin.SearchPath, Functions: t.e.Functions(), Builtin: env.Builtin, Backfill: true,
	})
	if err != nil {
		return 0, err
	}
	then := *env
	then.Follows = exec.FollowsNewest // it must see all current rows, as the definition did
	res, err := t.Query(ctx, q, &then)
	if err != nil {
		return 0, err
	}
	return res.Count(), res.Rows.Close()
}

// lockCatalog takes the exclusive lock that serializes schema changes. A transaction that has a fixed snapshot and
// no DDL of its own gets 40001 if another schema change has committed since that snapshot.
func (t *Tx) lockCatalog(ctx context.Context) error {
	before := t.Catalog().Version()
	if err := t.lockMark(ctx); err != nil {
		return err
	}
	if t.draft == nil && t.fixed != 0 && t.e.Catalog().Version() != before {
		return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
	}
	return nil
}

// alter applies a catalog change in the transaction: it writes the changed catalog rows, does the work that
// the change requires on stored rows and indexes, and makes the result the transaction's draft catalog.
func (t *Tx) alter(ctx context.Context, before *catalog.Catalog, change ddl.Change) error {
	rows, err := change.Edit.Rows()
	if err != nil || len(rows) == 0 && len(change.Fills) == 0 {
		return err
	}
	if err := dropOrphansIn(ctx, t.e.Shard, t.term, change.Edit.Drawn()); err != nil {
		return t.failoverError(err, false)
	}
	if t.concurrent { // finalizeDefinitions writes the counter and the mark
		rows = slices.DeleteFunc(rows, func(r catalog.Change) bool { return catalog.IsCounter(r.Key) })
	} else if err := t.tx.Put(catalogcache.MarkKey, nil); err != nil {
		return err
	}
	if err := cmp.Or(t.putCatalogRows(ctx, rows), touchParents(ctx, t.tx, before, change.Edit.Relations())); err != nil {
		return err
	}
	after := t.e.withVirtual(change.Edit.Draft(rows))
	t.defining.drawn = change.Edit.Drawn()
	if err := t.ownUnits(ctx, before, change.Edit.Relations()); err != nil {
		return err
	}
	if err := t.registerInheritedUnits(ctx, before, after, change.Edit.Relations()); err != nil {
		return err
	}
	converted := map[types.OID]bool{}
	for _, f := range change.Fills {
		if f.Kind == ddl.FillIndex && converted[f.Table] {
			continue // the rewrite has already written its entries
		}
		converted[f.Table] = converted[f.Table] || f.Kind == ddl.FillConvert
		if err := t.applyFill(ctx, before, after, f); err != nil {
			return err
		}
	}
	t.draft = after
	return t.startSequences(ctx, before, change.Edit.Relations())
}

func (t *Tx) putCatalogRows(ctx context.Context, rows []catalog.Change) error {
	for _, r := range rows {
		key := append([]byte{tablecodec.CatalogTag}, r.Key...)
		err := t.tx.Lock(ctx, key, txn.Update, txn.Block, 0)
		if err == nil && r.Value == nil {
			err = t.tx.Delete(key)
		} else if err == nil {
			err = t.tx.Put(key, r.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startSequences resets each newly created sequence among changed to its start value.
func (t *Tx) startSequences(ctx context.Context, before *catalog.Catalog, changed []*catalog.Relation) error {
	for _, rel := range changed {
		if _, old := before.ByOID(rel.OID); !old && !rel.Virtual && rel.Sequence != nil {
			if err := t.startSequence(ctx, rel); err != nil {
				return err
			}
		}
	}
	return nil
}

// applyFill performs one step that a catalog change requires on stored data, such as building an index,
// checking a constraint, or rewriting or dropping rows. Unless the step is online, it first locks out the
// table's writers.
func (t *Tx) applyFill(ctx context.Context, before, after *catalog.Catalog, f ddl.Fill) error {
	switch f.Kind {
	case ddl.LockTable, ddl.FillKeys: // a router backfills global unique indexes
		return t.excludeWriters(ctx, before, f.Table)
	case ddl.DropSequence:
		return nil // its OID is never reused, so its mark is never read
	case ddl.SetSequence:
		return t.e.SetSequence(ctx, f.Counter(after), f.Value, false, 0)
	}
	if f.Kind == ddl.FillIndex {
		if done, err := t.checkVectors(ctx, before, after, f); done || err != nil {
			return err
		}
	}
	if !f.Online {
		if err := t.excludeWriters(ctx, before, f.Table); err != nil {
			return err
		}
	}
	if retired := retiredPrefixes(before, after, f); retired != nil {
		return retire(t.tx, retired)
	}
	if rel, ok := before.ByOID(f.Table); ok && f.Kind == ddl.DropTable && before.BaseOf(rel) != 0 {
		return dropOverlay(ctx, t, storedPrefixes(rel)...)
	}
	switch f.Kind {
	case ddl.FillEmpty, ddl.DropTable:
		return t.clear(ctx, before, f.Table, false)
	case ddl.DropIndex:
		if x, ok := before.ByOID(f.Index); ok {
			return t.clearPrefix(ctx, tablecodec.IndexPrefix(x.StorageID()), false)
		}
		return nil // the index was created by this statement
	case ddl.FillIndex:
		return t.fillIndex(ctx, before, after, f)
	}
	if err := t.registerOwnedUnits(ctx, before, f.Table); err != nil {
		return err
	}
	switch f.Kind {
	case ddl.FillRange:
		return t.checkRange(ctx, after, f)
	case ddl.FillNotNull, ddl.FillCheck:
		return t.checkRows(ctx, before, after, f)
	case ddl.FillReplace, ddl.FillConvert:
		return rewriteRows(ctx, t, before, after, f)
	}
	return types.Errorf("0A000", "%s is not supported", f.Kind)
}

// registerOwnedUnits registers all of the shard's units of a table as written by the transaction, so that it
// cannot commit if one of them moves. Thus exactly one shard processes each row. All shards use the map that
// the router named, in which each unit has one owner.
func (t *Tx) registerOwnedUnits(ctx context.Context, cat *catalog.Catalog, oid types.OID) error {
	rel, ok := cat.ByOID(oid)
	if !ok {
		return nil // a new table has no rows
	}
	tb, err := t.e.table(ctx, cat, rel)
	if err != nil {
		return err
	}
	if err := t.e.syncOwnership(ctx, t.defining); err != nil {
		return err
	}
	s := &source{e: t.e, t: t, m: t.defining}
	own, err := s.units(ctx, tb)
	if err != nil {
		return err
	}
	for _, n := range own.list {
		if err := s.registerWrite(ctx, tb, tb.Unit(n)); err != nil {
			return err
		}
	}
	return nil
}

// clear deletes all rows of a table and their index entries; older snapshots can still read them. If moved is set,
// the deletions keep the rows' write times, for a rewrite that reinserts the rows.
func (t *Tx) clear(ctx context.Context, cat *catalog.Catalog, oid types.OID, moved bool) error {
	rel, ok := cat.ByOID(oid)
	if !ok {
		return nil // made in this transaction, or gone
	}
	for _, x := range rel.StoredIndexes() {
		if err := t.clearPrefix(ctx, tablecodec.IndexPrefix(x.StorageID()), false); err != nil {
			return err
		}
	}
	tb, err := t.e.table(ctx, cat, rel)
	if err != nil {
		return err
	}
	if err := t.clearEntries(ctx, tb); err != nil {
		return err
	}
	return t.clearPrefix(ctx, tablecodec.TablePrefix(rel.StorageID()), moved)
}

// newestSource returns a source with a snapshot of everything committed, for work under a table lock. The
// caller must close the snapshot.
func (t *Tx) newestSource(ctx context.Context) (*source, error) {
	r, err := t.e.openPrimarySnapshot(ctx, 0, &restartState{}, false)
	if err != nil {
		return nil, err
	}
	return &source{e: t.e, t: t, r: r}, nil
}

func (t *Tx) clearPrefix(ctx context.Context, prefix []byte, moved bool) error {
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for it.Next() {
		if err := t.admitDelete(); err != nil {
			return err
		}
		var written hlc.Timestamp
		if moved {
			written = it.Row().Written
		}
		if err := t.tx.DeleteMoved(slices.Clone(it.Row().Key), written); err != nil {
			return err
		}
	}
	return it.Err()
}

// eachOwnedRow calls f for each row of a table in the units that the shard owns, skipping boundary replicas.
func (t *Tx) eachOwnedRow(ctx context.Context, tb *table, layout storage.Layout, f func(row types.Row) error) error {
	return t.eachRow(ctx, tb, layout, func(unit uint32, own bool, row types.Row, _ hlc.Timestamp) error {
		if !own || cluster.IsBorder(unit) {
			return nil
		}
		return f(row)
	})
}

// eachRow calls f for each row of a table that the shard stores; own says whether it owns the row's unit. It
// skips undecodable rows of other shards' units: they predate a type conversion, and their converted versions
// are about to arrive. Unless layout is 0, a row may be a summary.
func (t *Tx) eachRow(
	ctx context.Context, tb *table, layout storage.Layout, f func(unit uint32, own bool, row types.Row, written hlc.Timestamp) error,
) error {
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	prefix := tablecodec.TablePrefix(tb.Rel.StorageID())
	it := s.view().Summaries(layout).Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	unit, own, known := uint32(0), false, false
	for read, bytes := 1, 0; it.Next(); read++ {
		if bytes += len(it.Row().Value); read%batchRows == 0 && read > wholeKeys {
			pace(ctx, t, batchRows/readsPerKey, int64(bytes))
			bytes = 0
		}
		if n := tablecodec.UnitOfRowKey(it.Row().Key); n != unit || !known {
			unit, own, known = n, t.e.ownsUnit(tb, n), true
		}
		row, err := tb.Decode(it.Row().Value, nil)
		if err != nil && !own {
			continue
		}
		if err != nil {
			return err
		}
		if err := f(unit, own, row, it.Row().Written); err != nil {
			return err
		}
	}
	return it.Err()
}

// fillIndex builds the entries of a new index for the existing rows. It returns 23505 if a unique index has
// duplicates.
func (t *Tx) fillIndex(ctx context.Context, before, after *catalog.Catalog, f ddl.Fill) error {
	if _, ok := before.ByOID(f.Table); !ok {
		return nil // a new table has no rows
	}
	rel, _ := after.ByOID(f.Table)
	tb, err := t.e.table(ctx, after, rel)
	if err != nil {
		return err
	}
	x := tb.Index(f.Index)
	if x == nil { // a global unique index, which routers maintain
		return nil
	}
	// A non-unique index of plain columns cannot fail for any row, so ownership does not matter and units may
	// move.
	if _, columns := x.Columns(); x.Unique || !columns || x.Where != "" {
		if err := t.registerOwnedUnits(ctx, before, f.Table); err != nil {
			return err
		}
	}
	progress := t.e.builds.begin(rel, x.OID)
	defer t.e.builds.end(x.OID, false)
	err = buildIndex(ctx, t, tb, x, t.defining.drawn.Has(types.OID(x.StorageID())) && mayBulkLoad(t), progress)
	if err == nil && x.Unique {
		enterPhase(progress, phaseValidating, progress.Total.Load())
		err = t.checkUnique(ctx, tb, x, progress)
	}
	return err
}

// checkUnique returns 23505 if two rows of this shard have the same value in a new unique index. Equal values
// are adjacent in the index, so it compares each entry only with the previous one.
func (t *Tx) checkUnique(ctx context.Context, tb *table, x *tablecodec.Index, progress *Building) error {
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	prefix := tablecodec.IndexPrefix(x.StorageID())
	it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	var row, last []byte
	for it.Next() {
		progress.Done.Add(1)
		key := it.Row().Key
		var unit uint32
		if row, unit, err = x.AppendRowKeyOf(row[:0], tb.Rel.StorageID(), key); err != nil {
			return err
		}
		if !t.e.ownsUnit(tb, unit) {
			continue
		}
		value := key[:len(key)-(len(row)-tablecodec.IndexPrefixBytes)] // strip the row key's suffix; both keys have prefixes of equal length
		if !bytes.Equal(value, last) {
			last = append(last[:0], value...)
			continue
		}
		stored, _, err := t.tx.Newest(row)
		if err != nil {
			return err
		}
		same, err := tb.Decode(stored, nil)
		if err != nil {
			return err
		}
		e, in, err := tb.Entry(x, unit, same)
		if err != nil {
			return err
		}
		if in && e.Distinct() {
			return exec.DuplicatedKey(tb.Rel, x.Compiled(), same)
		}
	}
	return it.Err()
}

// checkRows validates a new NOT NULL or CHECK constraint against the existing rows.
func (t *Tx) checkRows(ctx context.Context, before, after *catalog.Catalog, f ddl.Fill) error {
	old, ok := before.ByOID(f.Table)
	if !ok {
		return nil // a new table has no rows
	}
	rel, _ := after.ByOID(f.Table)
	if rel.StorageID() != old.StorageID() { // the rows have yet to move to the new storage
		rel = rel.Clone()
		rel.Storage = old.StorageID()
	}
	tb, err := t.e.table(ctx, after, rel)
	if err != nil {
		return err
	}
	if f.Domain != 0 {
		rel = rel.Clone()
		rel.Columns[f.Column-1].Domain = f.Domain
	}
	return session.AsOwner(t.functions, f.Author(after), func(b *builtin.Context) error {
		env := binder.Env{Catalog: after, SearchPath: []string{"public"}, Builtin: b}
		holds, err := exec.NewRule(ctx, old, rel, f.Column, f.Constraint, env)
		if err != nil {
			return err
		}
		return t.eachOwnedRow(ctx, tb, tb.SummariesForRule(f.Column, f.Constraint, env), holds)
	})
}

// setPlacement implements helios.set_placement(table, state, generation, blob, learned). In the caller's
// transaction, it records in the catalog a step of training, which computes the cells of a vector-placed table. A
// non-empty blob holds the encoded cells of the next generation. It returns 40001 if generation shows that the
// cells were changed concurrently.
func (e *Engine) setPlacement(ctx context.Context, c *conn, args []types.Value) (types.Value, error) {
	t := c.tx()
	if t == nil {
		return types.Null, types.Errorf("25P01", "helios.set_placement needs a transaction")
	}
	if t.draft == nil { // else the definition that has placed the table holds its locks
		if err := t.lockCatalog(ctx); err != nil {
			return types.Null, err
		}
	}
	before := t.Catalog()
	rel, err := vectorPlaced(before, args[0])
	if err != nil {
		return types.Null, err
	}
	next, generation, blob := rel.Clone(), uint32(args[2].AsInt()), args[3].AsBytes()
	again := generation == rel.Placement.Generation && bytes.Equal(blob, rel.Placement.Blob) // a retry after a lost reply
	if last := generation - uint32(min(1, len(blob))); last != rel.Placement.Generation && !again {
		return types.Null, types.Errorf("40001", "the cells of table %q were changed concurrently", rel.Name)
	}
	if again {
		return types.Text(""), nil
	}
	if rel.Transition != nil { // nothing would move the rows that a shadow already has
		if source, ok := before.ByOID(rel.Transition.Source); !ok || !source.Placement.ShadowIdle {
			return types.Null, types.Errorf("55000", "the placement change no longer awaits its cells")
		}
	}
	if err := checkMetric(rel, blob); err != nil {
		return types.Null, err
	}
	next.Placement.State, next.Placement.Generation, next.Placement.Former = args[1].AsText(), generation, nil
	next.Placement.Learned = uint64(args[4].AsInt())
	if len(blob) > 0 {
		if rel.Placement.State == catalog.Trained { // otherwise several generations of cells have placed the rows
			next.Placement.Former = rel.Placement.Blob
		}
		next.Placement.Blob = slices.Clone(blob)
		next.Placement.DropBorders()
	}
	edit := catalog.NewEdit(before)
	if err := edit.ReplaceRelation(next); err != nil {
		return types.Null, err
	}
	return types.Text(""), t.alter(ctx, before, ddl.Change{Edit: edit})
}

// strays implements helios.strays(table, cell, vector). It reports whether the vector belongs in another cell
// than the given one.
func (e *Engine) strays(ctx context.Context, _ *conn, args []types.Value) (types.Value, error) {
	cell, err := cellFor(ctx, e, args[0], args[2])
	return types.Bool(int64(cell) != args[1].AsInt()), err
}

// maintain runs ANALYZE, VACUUM and CHECKPOINT; ok is false for other statements. Old versions are collected
// in the background, so VACUUM without FULL does nothing. CHECKPOINT flushes the store.
func (t *Tx) maintain(ctx context.Context, stmt sql.Statement, path []string) (tag string, ok bool, err error) {
	switch x := stmt.(type) {
	case *sql.Analyze:
		if tag = "ANALYZE"; x.Vacuum {
			tag = "VACUUM"
		}
		switch {
		case isRouter(t.o.Info): // it samples all shards itself, and calls helios.erase
		case ddl.Erases(x):
			err = vacuumFull(ctx, t, x, path)
		case x.Samples():
			err = t.analyze(ctx, x, path)
		}
		return tag, true, err
	case *sql.Checkpoint:
		return "CHECKPOINT", true, t.e.store().Flush()
	}
	return "", false, nil
}
