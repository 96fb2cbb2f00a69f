package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const earthExtension = "earthdistance"

// earthDefiner maintains what the extension earthdistance has besides built-in functions: it requires
// the extension cube, and has the domain earth.
type earthDefiner struct{ *applier }

// create runs before the extension is stored.
func (e earthDefiner) create(s *sql.CreateExtension, schema string) error {
	if _, ok := e.cat().Extension("cube"); !ok {
		if !slices.ContainsFunc(s.Options, func(o sql.Option) bool { return o.Name == "cascade" }) {
			return types.Errorf("42704", "required extension \"cube\" is not installed").
				WithHint("Use CREATE EXTENSION ... CASCADE to install required extensions too.")
		}
		e.notice("00000", "installing required extension \"cube\"")
		if err := e.createExtension(&sql.CreateExtension{Name: "cube", Options: []sql.Option{{Name: "schema", Value: &schema}}}); err != nil {
			return err
		}
	}
	d := &catalog.Domain{OID: e.edit.NextOID(), Schema: schema, Name: "earth", Owner: e.user.OID, Type: types.T(types.CubeOID), Extension: earthExtension}
	if err := freeTypeName(e.cat(), schema, d.Name); err != nil {
		return err
	}
	for _, check := range [][2]string{
		{"not_3d", "cube_dim(value) <= 3"},
		{"not_point", "cube_is_point(value)"},
		{"on_surface", "abs(cube_distance(value, '(0)'::cube) / earth() - 1) < 0.000001"},
	} {
		d.Checks = append(d.Checks, catalog.Constraint{OID: e.edit.NextOID(), Name: check[0], Kind: 'c', Expr: check[1], Valid: true})
	}
	e.edit.PutDomain(d)
	return nil
}
