package ddl

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A placement change that Helios has begun by itself must not make a user's statement fail. The statement
// aborts such a change as part of its own edit, so the change goes on if the statement is rolled back.

// inTheWay is the cause of an error for a table that has a shadow.
type inTheWay struct{ shadow types.OID }

func (inTheWay) Error() string { return "the table has a shadow" }

// yielding calls apply, and again for as long as it fails because of one more automatic change. apply gets
// the shadows of those that it must abort first.
func yielding(cat *catalog.Catalog, apply func(shadows []types.OID) (Change, error)) (Change, error) {
	for shadows := []types.OID(nil); ; {
		change, err := apply(shadows)
		obstacle, ok := errors.AsType[inTheWay](err)
		if !ok || slices.Contains(shadows, obstacle.shadow) {
			return change, err
		}
		if shadow, ok := cat.ByOID(obstacle.shadow); !ok || shadow.Transition == nil || !shadow.Transition.Automatic {
			return change, err
		}
		shadows = append(shadows, obstacle.shadow)
	}
}

// yielder aborts automatic changes ahead of a statement.
type yielder struct{ *applier }

// abort leaves the applier as if the changes had been aborted before, except that its edit does it.
func (y yielder) abort(shadows []types.OID) (err error) {
	if len(shadows) == 0 {
		return nil
	}
	earlier := &applier{env: y.env, user: y.user, before: y.before, edit: catalog.NewEdit(y.before)}
	for _, a := range []*applier{earlier, y.applier} {
		for _, oid := range shadows {
			shadow, _ := y.before.ByOID(oid)
			if a.edit.Within(y.before.In(shadow.Database).Database().OID, func() { err = a.abortChange(shadow) }); err != nil {
				return err
			}
		}
	}
	y.before = earlier.cat()
	return nil
}
