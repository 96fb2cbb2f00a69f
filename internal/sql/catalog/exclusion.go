package catalog

import "slices"

// ExclusionLocks is the hidden table, in the schema helios, whose row locks order the writers of a
// database's exclusion constraints. No committed row is ever in it. A row with the columns low and
// high is not even written: inserting it locks that span of its hash.
const ExclusionLocks = "exclusion_locks"

// OwnsIndex reports whether Index is the constraint's own, and comes and goes with it.
func (c *Constraint) OwnsIndex() bool { return c.Unique() || c.Kind == 'x' }

// HasExclusions reports whether a table has an exclusion constraint.
func (r *Relation) HasExclusions() bool {
	return slices.ContainsFunc(r.Constraints, func(c Constraint) bool { return c.Kind == 'x' })
}
