package vecindex

// testRows implements Rows by functions, of which all but load may be nil.
type testRows struct {
	load     func(key string) ([]float32, error)
	accept   func(key string, vector []float32) (bool, error)
	skip     func(key string) bool
	prefetch func(Hit)
}

func rowsOf(vectors [][]float32) *testRows { return &testRows{load: loader(vectors)} }

func (r *testRows) Skip(key string) bool          { return r.skip != nil && r.skip(key) }
func (r *testRows) Filters() bool                 { return r.accept != nil }
func (r *testRows) Accept(h Hit) (bool, error)    { return r.accept(h.Key, h.Vector) }
func (r *testRows) Load(h Hit) ([]float32, error) { return r.load(h.Key) }
func (r *testRows) Prefetches() bool              { return r.prefetch != nil }
func (r *testRows) Prefetch(h Hit)                { r.prefetch(h) }
func (r *testRows) Check() error                  { return nil }
