package catalog

// Stored is a catalog as its rows, on its way from a shard to a router.
type Stored struct {
	Version uint64
	Rows    []Change
}

// Load makes the catalog of it.
func (s Stored) Load() (*Catalog, error) {
	return Load(s.Version, func(yield func(k, v []byte) bool) {
		for _, x := range s.Rows {
			if !yield(x.Key, x.Value) {
				return
			}
		}
	})
}
