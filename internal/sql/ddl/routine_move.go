package ddl

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// moveRoutine gives a routine another schema or name, which stored calls follow.
func (a *applier) moveRoutine(f *catalog.Function, schema, name string) error {
	next := *f
	next.Schema, next.Name = schema, name
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	if other := sameSignature(a.cat(), &next); other != nil {
		return types.Errorf("42723", "function %s already exists in schema %q", a.cat().Signature(other, []string{schema}), schema)
	}
	if err := (pinner{applier: a}).admit(&next); err != nil {
		return err
	}
	o := depend.Of(depend.Routine, f.OID)
	return a.renaming(func() error { return setName(a.edit, o, schema, name) }, o)
}

func (a *applier) dropRoutines(s *sql.DropRoutine) error {
	var targets []depend.Object
	for _, signature := range s.Routines {
		f, err := a.findRoutine(s.Kind, signature)
		if code := types.CodeOf(err); s.IfExists && (code == "42883" || code == "42704") {
			a.notice("00000", "%s %s() does not exist, skipping", s.Kind, strings.Join(signature.Name, "."))
			continue
		}
		if err != nil {
			return err
		}
		target := depend.Of(depend.Routine, f.OID)
		switch {
		case f.Aggregate != nil && s.Kind == "function":
			return types.Errorf("42809", "%q is an aggregate function", f.Name).WithHint("Use DROP AGGREGATE to drop aggregate functions.")
		case f.Constructs != 0:
			what := depend.Describe(a.cat(), a.env.SearchPath, target)
			return types.Errorf("2BP01", "cannot drop %s because type %s requires it", what, f.Constructs.Name())
		}
		if schema, _ := a.cat().Schema(f.Schema); !a.cat().Acts(a.user.OID, schema.Owner) {
			if err := a.owns(f.Owner, f.Kind(), f.Name); err != nil {
				return err
			}
		}
		targets = append(targets, target)
	}
	return a.dropObjects(s.Cascade, targets...)
}
