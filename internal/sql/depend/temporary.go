package depend

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Temporary keeps the texts of a session's temporary relations bound to the permanent objects that they
// named when they were defined. No other session can rewrite them, so their own does, for each catalog
// that it sees. It is for one goroutine at a time.
type Temporary struct {
	objects *catalog.Temporary
	env     binder.Env // of the catalog in which they were defined
	named   []Object   // what their texts refer to; nil until it is needed
}

// NewTemporary returns the follower of some temporary objects, whose texts mean what they should in the
// catalog definedIn. functions are those of the session's engine.
func NewTemporary(objects *catalog.Temporary, definedIn *catalog.Catalog, functions []*builtin.Func) *Temporary {
	return &Temporary{objects: objects, env: binder.Env{Catalog: definedIn, Functions: functions, Builtin: &builtin.Context{}}}
}

// In returns a catalog with the temporary objects. Their texts have its names. A text that has lost what
// it refers to gets a name that says so: it fails where it is used, and never finds a namesake.
func (t *Temporary) In(base *catalog.Catalog) *catalog.Catalog {
	now := base.WithTemporary(t.objects)
	if !slices.ContainsFunc(t.references(), func(o Object) bool { return t.differs(now, o) }) {
		return now
	}
	edit := catalog.NewEdit(now)
	for _, text := range t.texts() { // a view comes after those that it reads, unless it was replaced
		if !t.follow(edit, text) {
			_ = Store(edit, t.detached(now, text)) // the relation exists, under its own name
		}
	}
	return base.WithTemporary(edit.Catalog().Temporary())
}

func (t *Temporary) texts() (texts []Text) {
	for _, r := range t.objects.Relations() {
		texts = append(texts, Texts(t.env.Catalog, OfRelation(r))...)
	}
	return texts
}

func (t *Temporary) references() []Object {
	if t.named != nil {
		return t.named
	}
	t.named = []Object{}
	for _, text := range t.texts() {
		for _, ref := range New(t.env).Bind(text).References {
			if ref.To.Kind != 0 && !slices.Contains(t.named, ref.To) {
				t.named = append(t.named, ref.To)
			}
		}
	}
	return t.named
}

// differs reports whether an object has another name or other columns than the texts know.
func (t *Temporary) differs(now *catalog.Catalog, o Object) bool {
	return !slices.Equal(Name(t.env.Catalog, o), Name(now, o)) || t.isLost(now, o) || t.reshaped(now, o) != nil
}

// isLost reports whether an object has been dropped, or is a column that has got another type.
func (t *Temporary) isLost(now *catalog.Catalog, o Object) bool {
	if o.Kind == 0 {
		return false
	}
	if Name(now, o) == nil {
		return true
	}
	if o.Kind != Column {
		return false
	}
	was, _ := t.env.Catalog.ByOID(o.OID)
	is, _ := now.ByOID(o.OID)
	return was.Columns[o.Column-1].Type != is.Columns[o.Column-1].Type
}

// reshaped returns a relation as it was, if the names of its columns have changed.
func (t *Temporary) reshaped(now *catalog.Catalog, o Object) *catalog.Relation {
	was, existed := t.env.Catalog.ByOID(o.OID)
	is, exists := now.ByOID(o.OID)
	same := func(a, b catalog.Column) bool { return a.Name == b.Name && a.Dropped == b.Dropped }
	if !existed || !exists || slices.EqualFunc(was.Columns, is.Columns, same) {
		return nil
	}
	return was
}

// follow rewrites a text for the catalog of an edit, and reports whether it keeps its meaning.
func (t *Temporary) follow(edit *catalog.Edit, text Text) bool {
	g := New(t.env)
	b := g.Bind(text)
	u := &Users{graph: g, texts: [][]*Bound{{b}}}
	reshaped := map[types.OID]*catalog.Relation{}
	for _, ref := range b.References {
		if t.isLost(edit.Catalog(), ref.To) {
			return false
		}
		if was := t.reshaped(edit.Catalog(), ref.To); was != nil {
			reshaped[was.OID] = was
		}
		if ref.To.Kind == Column && !slices.Equal(ref.name, Name(edit.Catalog(), ref.To)) {
			u.change.Renamed = ref.name[0]
		}
	}
	if len(reshaped) > 0 {
		u.relations = reshaped
		u.texts[0] = u.spellings(b)
	}
	_, err := u.Follow(edit)
	return err == nil
}

// detached returns a text in which each object that has changed has a name that none is likely to have.
func (t *Temporary) detached(now *catalog.Catalog, text Text) Text {
	b := New(t.env).Bind(text)
	changed := map[Object]bool{}
	for _, ref := range b.References {
		if ref.To.Kind != 0 && t.differs(now, ref.To) {
			changed[ref.To.Definition()] = true
		}
	}
	for _, ref := range b.References {
		if !changed[ref.To] || ref.write == nil || ref.name == nil {
			continue
		}
		fate := "(altered) "
		if Name(now, ref.To) == nil {
			fate = "(dropped) "
		}
		last := len(ref.name) - 1
		ref.write(append(slices.Clone(ref.name[:last]), fate+ref.name[last]), nil)
	}
	return b.Printed()
}
