package catalog

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestMentions(t *testing.T) {
	enum := types.EnumOID("public", "mood", nil, 0, func(types.OID) bool { return false })
	s := newObjects[*Function]()
	s.put(&Function{OID: 1, Standard: "return", Source: `SELECT public.total("Größe") FROM public."order lines"`})
	s.put(&Function{OID: 2, Source: "SELECT total()", Params: []Parameter{{TypeRef: TypeRef{Type: types.Type{OID: enum + 1}}}}})
	s.put(&Function{OID: 3, Params: []Parameter{{Default: "public.total()"}}})
	s.put(&Function{OID: 4, Database: 7, Standard: "return", Source: "SELECT total()"})
	before := s.clone()
	s.put(&Function{OID: 3, Standard: "return", Source: "SELECT subtotal()"})
	for _, c := range []struct {
		in      objects[*Function]
		mention Mention
		want    []types.OID
	}{
		{before, Mention{Name: "total"}, []types.OID{1, 3}},
		{s, Mention{Name: "total"}, []types.OID{1}},
		{s, Mention{Name: "Größe"}, []types.OID{1}},
		{s, Mention{OID: enum}, []types.OID{2}},
		{s, Mention{Name: "order lines"}, []types.OID{1, 2, 3}},
		{s, Mention{}, []types.OID{1, 2, 3}},
	} {
		var got []types.OID
		for _, f := range c.in.mentioning(0, c.mention) {
			got = append(got, f.OID)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v selects %v, want %v", c.mention, got, c.want)
		}
	}
}
