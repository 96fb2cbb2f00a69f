package branch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// snapshot is a branch at a pinned timestamp.
type snapshot struct {
	*catalog.Branch
	source history.Source
	until  hlc.Timestamp
	cat    *catalog.Catalog // of the branch
	tables []*table
}

// table is a table or materialized view of a branch.
type table struct {
	*rowsync.Table
	origin     *rowsync.Table // at the branch point; nil if the branch has created it
	unreadable string         // a column of origin whose type is unknown, if there is one

	// each sets these if the branch has given inherited rows other keys, and if it has deleted a row
	// under a key that the parent never had. With both, an inherited row may be gone without a trace.
	rekeyed, vanished bool
}

// difference is a row that the branch has written. Its old row has the columns of table.origin.
type difference struct {
	key      string // as stored
	old, new conflict.Row
	written  hlc.Timestamp
	moved    bool // only a conversion or a backfill has changed it
}

// open reads a branch as of now. The caller holds an earlier pin.
func (m *Manager) open(ctx context.Context, database types.OID) (s *snapshot, err error) {
	s = &snapshot{source: m.Pins.Source()}
	if s.until, err = s.source.Now(ctx); err != nil {
		return nil, err
	}
	if s.cat, err = s.source.CatalogAt(ctx, s.until); err != nil {
		return nil, err
	}
	s.cat = s.cat.In(database)
	if s.Branch = s.cat.Database().Branch; s.Branch == nil {
		return nil, types.Errorf("3D000", "the branch was dropped")
	}
	for rel := range s.cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual || rel.Hidden || rel.Partitioned() {
			continue
		}
		t := &table{}
		if t.Table, err = rowsync.NewTable(ctx, s.cat, rel); err != nil {
			return nil, err
		}
		if inherited, ok := s.Tables[rel.OID]; ok {
			if err := t.inherit(ctx, s.cat, inherited); err != nil {
				return nil, err
			}
		}
		s.tables = append(s.tables, t)
	}
	return s, nil
}

// A chunk of differences ends at either bound.
const (
	chunkRows  = 1000
	chunkBytes = 4 << 20
)

// each calls f with chunks of a table's differences.
func (s *snapshot) each(ctx context.Context, t *table, f func([]difference) error) error {
	if s.Tables[t.Rel.OID].Rebuilt {
		return types.Errorf("55000", "table %q cannot be compared with the branch point, which a shard has lost in a failover or a restore", t.Rel.Name).
			WithHint("Copy what you need from the branch, and create it again.")
	}
	var chunk []difference
	size := 0
	err := feed.Diff(ctx, s.source, t.Rel.OID, hlc.Timestamp(s.At), s.until, func(stored feed.Difference) (err error) {
		d := difference{key: string(stored.Key), written: stored.Written, moved: stored.Written <= hlc.Timestamp(s.At)}
		if stored.New == nil {
			t.rekeyed = t.rekeyed || d.moved && stored.Old != nil
			t.vanished = t.vanished || !d.moved && stored.Old == nil
		}
		if d.moved && (stored.Old == nil || stored.New == nil || bytes.Equal(stored.Old, stored.New)) {
			return nil // the replay of the definition does the same in the parent
		}
		if d.new, err = t.Decode(stored.New); err == nil && stored.Old != nil {
			d.old, err = t.decodeInherited(stored.Old)
		}
		if err != nil || d.old == nil && d.new == nil {
			return err
		}
		chunk, size = append(chunk, d), size+len(stored.Old)+len(stored.New)
		if len(chunk) == chunkRows || size >= chunkBytes {
			err, chunk, size = f(chunk), nil, 0
		}
		return err
	})
	if err != nil || len(chunk) == 0 {
		return err
	}
	return f(chunk)
}

// DiffFunction returns helios.diff(branch, rows). m is asked at each call, because an engine needs its
// functions before the manager's parts exist.
func DiffFunction(m *Manager) *builtin.Func {
	text, object := types.TextOID, types.JSONBOID
	return feed.SetFunction("diff", []types.OID{text, types.BoolOID}, []builtin.Column{
		{Name: "table_name", Type: text}, {Name: "operation", Type: text}, {Name: "key", Type: object}, {Name: "old", Type: object}, {Name: "new", Type: object},
	}, m.diff, types.Bool(true))
}

// definitionKey is the column "key" of a definition in helios.diff: what a replay needs besides its text.
type definitionKey struct {
	SearchPath []string          `json:"search_path"`
	Role       string            `json:"role"`
	Settings   map[string]string `json:"settings,omitempty"`
}

func (m *Manager) diff(ctx context.Context, info *session.Info, args []types.Value, emit func(...types.Value) error) error {
	d, err := m.find(ctx, args[0].AsText())
	if err != nil {
		return err
	}
	_, release, err := m.Pins.Export(ctx, info, 0)
	if err != nil {
		return err
	}
	defer release()
	s, err := m.open(ctx, d.OID)
	if err != nil {
		return err
	}
	for _, definition := range s.Definitions {
		statement, _ := json.Marshal(definition.Statement) // a string
		path, _ := json.Marshal(definitionKey{definition.SearchPath, definition.Role, definition.Settings})
		if err := emitObjects(emit, types.Null, "ddl", new(string(path)), nil, new(string(statement))); err != nil {
			return err
		}
	}
	if !args[1].AsBool() {
		return nil
	}
	for _, t := range s.tables {
		inserted, written := false, false
		err := s.each(ctx, t, func(chunk []difference) error {
			written = written || slices.ContainsFunc(chunk, func(d difference) bool { return !d.moved })
			inserted = inserted || slices.ContainsFunc(chunk, func(d difference) bool { return d.old == nil })
			return t.emit(chunk, emit)
		})
		if err = cmp.Or(err, t.checkTraceable(inserted)); err != nil {
			return err
		}
		if written && t.hasOtherKeys(s.Tables[t.Rel.OID]) {
			return t.errRekeyed()
		}
	}
	return nil
}

func (t *table) emit(chunk []difference, emit func(...types.Value) error) (err error) {
	name := types.Text(strings.TrimPrefix(t.Name, "public."))
	for i := 0; i < len(chunk) && err == nil; i++ {
		switch d := chunk[i]; {
		case d.moved:
		case d.old == nil:
			err = emitObjects(emit, name, "insert", t.KeyJSON(d.new), nil, t.JSON(d.new))
		case d.new == nil:
			err = emitObjects(emit, name, "delete", t.origin.KeyJSON(d.old), t.origin.JSON(d.old), nil)
		case !t.Fit(d.old, nil).Equal(d.new):
			err = emitObjects(emit, name, "update", t.KeyJSON(d.new), t.origin.JSON(d.old), t.JSON(d.new))
		}
	}
	return err
}

func emitObjects(emit func(...types.Value) error, table types.Value, operation string, objects ...*string) (err error) {
	row := types.Row{table, types.Text(operation), types.Null, types.Null, types.Null}
	for i, text := range objects {
		if text == nil {
			continue
		}
		if row[2+i], err = types.ParseText(types.T(types.JSONBOID), *text, nil); err != nil {
			return err
		}
	}
	return emit(row...)
}
