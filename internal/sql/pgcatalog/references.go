package pgcatalog

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// References prints and reads values of regclass and its kin outside a session. They are stored as OIDs, which mean
// nothing in another database, so whatever sends them there uses qualified names. It is for one goroutine.
type References struct {
	cat     *catalog.Catalog
	context *builtin.Context // nil until it is needed
}

// NewReferences resolves names in a catalog's database.
func NewReferences(cat *catalog.Catalog) *References { return &References{cat: cat} }

// IsReference reports whether a type is regclass, one of its kin, or an array of those.
func IsReference(t types.Type) bool {
	info := types.Lookup(cmp.Or(types.ElemOf(t.OID), t.OID))
	return info != nil && info.Kind == 'b' && strings.HasPrefix(info.Name, "reg")
}

func (r *References) builtin() *builtin.Context {
	if r.context == nil {
		r.context = &builtin.Context{Catalog: New(r.cat, detached{}).Lookup(detached{}, nil), Labels: r.cat}
	}
	return r.context
}

// AppendText is types.AppendText, but with names for references.
func (r *References) AppendText(dst []byte, t types.Type, v types.Value, settings *types.Settings) []byte {
	if kind := v.Kind(); (kind == types.KindInt || kind == types.KindArray) && IsReference(t) {
		return r.builtin().AppendText(dst, t, v)
	}
	return types.AppendText(dst, t, v, settings)
}

// ParseText is types.ParseText, but reads the names of references.
func (r *References) ParseText(t types.Type, text string) (types.Value, error) {
	if IsReference(t) {
		return r.builtin().Input(t, text)
	}
	return types.ParseText(t, text, nil)
}

// detached is the Session and the Node of a view that only names objects.
type detached struct{}

func (detached) User() string                      { return "" }
func (detached) SearchPath() []string              { return nil }
func (detached) Rows(string) ([]types.Row, bool)   { return nil, false }
func (detached) Functions() []*builtin.Func        { return nil }
func (detached) LastValue(types.OID) (int64, bool) { return 0, false }
