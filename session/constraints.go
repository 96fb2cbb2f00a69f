package session

import (
	"context"
	"maps"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// setConstraints is SET CONSTRAINTS: when deferrable constraints are checked, until the
// transaction ends. Those that become immediate are checked at once.
func (s *Session) setConstraints(ctx context.Context, x *sql.Set) error {
	mode, err := settingWord(x.Values[0])
	if err != nil {
		return err
	}
	if s.tx.state == implicit && !s.tx.several {
		s.info.warn("25P01", "SET CONSTRAINTS can only be used in transaction blocks")
	}
	before := s.deferred.modes
	next := constraintModes{all: mode}
	if len(x.Values) > 1 {
		next = constraintModes{all: before.all, each: maps.Clone(before.each)}
		if next.each == nil {
			next.each = make(map[types.OID]string)
		}
		for _, v := range x.Values[1:] {
			found, err := s.deferrable(v.(*sql.ColumnRef).Parts)
			if err != nil {
				return err
			}
			for _, c := range found {
				next.each[c.OID] = mode
			}
		}
	}
	s.deferred.modes = next
	if mode == "deferred" {
		return nil
	}
	return s.deferred.run(ctx, false)
}

// deferrable finds the constraints that a name means: all of that name in the first schema
// of the search path that has one. 42704 if there is none, 42809 if one cannot be deferred.
func (s *Session) deferrable(name sql.Name) ([]*catalog.Constraint, error) {
	schemas, bare := s.info.SearchPath(), name[len(name)-1]
	if len(name) > 1 {
		schemas = []string{name[len(name)-2]}
		if _, ok := s.catalog().Schema(schemas[0]); !ok {
			return nil, types.Errorf("3F000", "schema %q does not exist", schemas[0])
		}
	}
	for _, schema := range schemas {
		var found []*catalog.Constraint
		for rel := range s.catalog().Relations() {
			if t, ok := rel.Trigger(bare); ok && rel.Schema == schema && t.Deferrable {
				found = append(found, t.AsConstraint())
			}
			for i := range rel.Constraints {
				if c := &rel.Constraints[i]; rel.Schema == schema && c.Name == bare {
					if !c.Deferrable {
						return nil, types.Errorf("42809", "constraint %q is not deferrable", bare)
					}
					found = append(found, withCopies(s.catalog(), rel, c)...)
				}
			}
		}
		if len(found) > 0 {
			return found, nil
		}
	}
	return nil, types.Errorf("42704", "constraint %q does not exist", bare)
}

// withCopies returns a constraint of a table, and those that enforce it in the partitions at all levels.
func withCopies(cat *catalog.Catalog, rel *catalog.Relation, c *catalog.Constraint) []*catalog.Constraint {
	out := []*catalog.Constraint{c}
	for _, child := range cat.Partitions(rel) {
		for i := range child.Constraints {
			own := &child.Constraints[i]
			if x, ok := child.IndexByOID(own.Index); own.Parent == c.OID || ok && c.OwnsIndex() && own.OwnsIndex() && x.Parent == c.Index {
				out = append(out, withCopies(cat, child, own)...)
			}
		}
	}
	return out
}
