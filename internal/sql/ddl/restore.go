package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/portable"
)

// placementOf reads the placement of CREATE TABLE from its options or, in a dump, from its
// portable form. It returns the statement as if the options had been written in WITH, and the
// tables whose colocation group the new table joins. Options in WITH replace the portable form,
// so that a user can place a dumped table differently.
func placementOf(s *sql.CreateTable) (*sql.CreateTable, catalog.PlacementOptions, []sql.Name, error) {
	options, err := catalog.ParsePlacement(s.Options)
	if err != nil {
		return nil, options, nil, err
	}
	s, dumped, err := portable.Detach(s)
	if err != nil || dumped == nil || options.Given || options.Copies > 0 {
		return s, options, nil, err
	}
	s.Options = slices.Concat(dumped.Options, s.Options)
	if options, err = catalog.ParsePlacement(s.Options); err != nil {
		return nil, options, nil, err
	}
	if dumped.Key != nil {
		options.ShardKey = dumped.Key
	}
	options.ColocateWith = nil // the table that it names may come later in the dump, or not at all
	if dumped.Separate {
		options.ColocateWith = sql.Name{"none"}
	}
	return s, options, dumped.Group, nil
}

// restoredGroup returns the separate colocation group of the first table in b.group that exists
// with a shard key of this class, or 0 if there is none.
func (b *builder) restoredGroup() uint32 {
	for _, name := range b.group {
		r, ok := b.cat().Relation(name[0], name[1])
		if ok && r.Placement.Alone && slices.Equal(r.KeyClass(), b.rel.KeyClass()) {
			return r.Placement.ColocationID
		}
	}
	return 0
}
