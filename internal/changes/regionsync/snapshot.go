package regionsync

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// snapshotPart is an element of the stream that copies the trunk's database: a header, chunks of rows,
// and an end. The rows may include commits that the log repeats after the header's position.
type snapshotPart struct {
	Header *snapshotHeader `json:"header,omitempty"`
	Table  sql.Name        `json:"table,omitempty"`
	Rows   []conflict.Row  `json:"rows,omitempty"`
	End    bool            `json:"end,omitempty"`
}

type snapshotHeader struct {
	Group     group                `json:"group"`
	Region    catalog.Region       `json:"region"`
	Roles     []history.Definition `json:"roles"`
	Access    *schemacopy.Access   `json:"access,omitempty"`
	Objects   *catalogcopy.Objects `json:"objects"`
	Sequences map[types.OID]int64  `json:"sequences"`
}

// eachTable calls f with the replicated tables and the filled materialized views.
func eachTable(ctx context.Context, s *session.Local, f func(*rowsync.Table) error) error {
	cat := s.Catalog()
	for rel := range cat.Relations() {
		if rel.Hidden || rel.Unfilled || rel.Region.ID == 0 && !rel.Materialized() {
			continue
		}
		table, err := rowsync.NewTable(ctx, cat, rel)
		if err != nil {
			return err
		}
		if err := f(table); err != nil {
			return err
		}
	}
	return nil
}

// writeSnapshot sends the database as a transaction sees it.
func (a *Agent) writeSnapshot(ctx context.Context, s *session.Local, st state, send func(snapshotPart) error) error {
	cat := s.Catalog()
	if st.Group.term().Trunk != st.ID || cat.Version() > uint64(st.Captured) {
		return errRetry // the log would repeat a definition
	}
	objects, err := catalogcopy.Export(cat, catalog.DatabaseOID)
	if err != nil {
		return err
	}
	objects.Relations = slices.DeleteFunc(objects.Relations, (*catalog.Relation).RegionState)
	for _, rel := range objects.Relations {
		rel.Published = nil
	}
	h := &snapshotHeader{Group: st.Group, Region: *cat.Database().Region, Objects: objects, Sequences: map[types.OID]int64{}}
	h.Roles, _ = roleStatements(nil, cat)
	h.Access = new(schemacopy.AccessOf(cat))
	marks, err := feed.Marks(ctx, a.o.Pins.Source())
	if err != nil {
		return err
	}
	for _, m := range marks {
		h.Sequences[m.Sequence] = m.Value
	}
	if err := send(snapshotPart{Header: h}); err != nil {
		return err
	}
	err = eachTable(ctx, s, func(t *rowsync.Table) error {
		chunk, size := snapshotPart{Table: sql.Name{t.Rel.Schema, t.Rel.Name}}, 0
		err := s.Each(ctx, t.Select(), nil, func(row []*string) (err error) {
			chunk.Rows = append(chunk.Rows, row)
			if size += rowsync.Size(row); size >= batchBytes {
				err, chunk.Rows, size = send(chunk), nil, 0
			}
			return err
		})
		return cmp.Or(err, send(chunk))
	})
	if err != nil {
		return err
	}
	return send(snapshotPart{End: true})
}

// snapshotReader calls a function with each part of a new snapshot, and fails unless it reaches the end.
type snapshotReader func(func(snapshotPart) error) error

// copyDatabase replaces the database with the trunk's. The outbox stays, so no captured change is lost.
func (t *txn) copyDatabase(ctx context.Context, groupID string, read snapshotReader) error {
	if err := t.setRole(ctx, false); err != nil {
		return err
	}
	if err := t.lockAll(ctx); err != nil {
		return err
	}
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	if t.Group.ID != groupID {
		if !isEmpty(t.db.Catalog()) || len(t.Group.active()) > 1 {
			return errNotEmpty(t.Name)
		}
		if err := t.leaveGroup(ctx); err != nil {
			return err
		}
	}
	if t.Unsent {
		if err := t.sendDifferences(ctx, read); err != nil {
			return err
		}
	}
	var h *snapshotHeader
	return read(func(part snapshotPart) error {
		switch {
		case part.Header != nil && part.Header.Group.ID == groupID:
			h = part.Header
			return t.beginCopy(ctx, h)
		case h == nil:
			return errRetry
		case part.End:
			return t.finishCopy(ctx, h)
		}
		rel, err := t.db.Catalog().Resolve(nil, part.Table)
		if err != nil {
			return err
		}
		table, err := t.db.Table(ctx, rel.OID)
		if err != nil {
			return err
		}
		set := t.db.NewSet()
		for _, row := range part.Rows {
			set.Add(table, row).Stored = row
		}
		if err := t.db.Insert(ctx, table, part.Rows); err != nil {
			return err
		}
		return t.raiseSequences(ctx, set)
	})
}

func isEmpty(cat *catalog.Catalog) bool {
	for rel := range cat.Relations() {
		if !rel.Virtual && rel.Schema != "helios" {
			return false
		}
	}
	return len(cat.Enums())+len(cat.Domains())+len(cat.Functions()) == 0
}

func (h *snapshotHeader) stage(ctx context.Context, t *txn, stage catalogcopy.Stage) error {
	request := catalogcopy.Request{Stage: stage, Database: t.db.Catalog().Database().Name, Objects: h.Objects, Region: &h.Region, MergeRoles: true}
	return t.db.Exec(ctx, request.Statement())
}

func (t *txn) beginCopy(ctx context.Context, h *snapshotHeader) error {
	self := h.Group.member(t.ID)
	if self.ID == "" || self.Removed {
		return types.Errorf("55000", "the trunk does not list region %q", t.Name)
	}
	if err := t.keepSequences(ctx, h); err != nil {
		return err
	}
	statements := "DELETE FROM helios.conflicts"
	var schemas []string
	for _, s := range t.db.Catalog().Schemas() {
		if !s.System {
			schemas = append(schemas, sql.QuoteIdent(s.Name))
		}
	}
	if len(schemas) > 0 { // together, because one may hold an extension that another uses
		statements += "; DROP SCHEMA " + strings.Join(schemas, ", ") + " CASCADE"
	}
	err := t.db.Exec(ctx, statements)
	for i := 0; i < len(h.Roles) && err == nil; i++ {
		err = t.replayRole(ctx, h.Roles[i].Statement)
	}
	h.Region.Number, h.Region.Trunk = self.Number, false
	if err := cmp.Or(err, t.define(ctx, h.Region)); err != nil {
		return err
	}
	return h.stage(ctx, t, catalogcopy.Begin)
}

// keepSequences raises the header's positions to this region's, whose values may be in unmerged rows.
func (t *txn) keepSequences(ctx context.Context, h *snapshotHeader) error {
	marks, err := feed.Marks(ctx, t.o.Pins.Source())
	for _, theirs := range h.Objects.Relations {
		ours, ok := t.db.Catalog().Relation(theirs.Schema, theirs.Name)
		if !ok || theirs.Sequence == nil {
			continue
		}
		for _, m := range marks {
			if value, used := h.Sequences[theirs.OID]; m.Sequence == ours.OID && (!used || m.Value > value == (theirs.Sequence.Increment > 0)) {
				h.Sequences[theirs.OID] = m.Value
			}
		}
	}
	return err
}

func (t *txn) finishCopy(ctx context.Context, h *snapshotHeader) error {
	if err := h.stage(ctx, t, catalogcopy.Finish); err != nil {
		return err
	}
	if err := t.define(ctx, h.Region); err != nil {
		return err
	}
	if err := t.copyAccess(ctx, h.Access); err != nil {
		return err
	}
	for _, theirs := range h.Objects.Relations {
		value, used := h.Sequences[theirs.OID]
		if ours, ok := t.db.Catalog().Relation(theirs.Schema, theirs.Name); ok && used {
			if err := t.db.RaiseSequence(ctx, ours, value); err != nil {
				return err
			}
		}
	}
	t.Group, t.Stale, t.Unsent, t.Settled, t.reindex = h.Group, false, false, t.Sent, true
	t.Sent, t.Seen, t.Pruned = max(t.Sent, h.Group.Merged[t.ID]), h.Group.Index, h.Group.Index
	return trunkLog.remove(ctx, t.db.Local, 0, math.MaxInt64)
}

// sendDifferences records every local row that the trunk lacks as a conflict, because any of them may
// be an acknowledged write that was never captured.
func (t *txn) sendDifferences(ctx context.Context, read snapshotReader) error {
	theirs := map[uint64]struct{}{}
	err := read(func(part snapshotPart) error {
		for _, row := range part.Rows {
			theirs[rowHash(part.Table, row)] = struct{}{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = eachTable(ctx, t.db.Local, func(table *rowsync.Table) error {
		var losses []loss
		err := t.db.Each(ctx, table.Select(), nil, func(row []*string) error {
			if _, ok := theirs[rowHash(sql.Name{table.Rel.Schema, table.Rel.Name}, row)]; !ok && table.Rel.Region.ID > ddl.ConflictsTableID {
				losses = append(losses, loss{table: shownName(table), reason: "the region lost its change stream", key: table.KeyJSON(row), loser: table.JSON(row)})
			}
			return nil
		})
		for i := 0; i < len(losses) && err == nil; i++ {
			err = t.sendLoss(ctx, losses[i])
		}
		return err
	})
	return cmp.Or(err, t.flush(ctx))
}

func rowHash(table sql.Name, row conflict.Row) uint64 {
	text := []byte(strings.Join(table, "\x00"))
	for _, v := range row {
		if text = append(text, 0); v != nil {
			text = append(append(text, 1), *v...)
		}
	}
	return xxhash.Sum64(text)
}
