package builtin

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/types"
)

// cube_cmp is not transitive: '(1,1),(2,1)' < '(1),(5)' < '(1,-1),(9,-1)' < '(1,1),(2,1)'. So no key agrees with it for
// all cubes, and a statement is refused once it has ordered by key two cubes for which cubeOrder does not.

// WatchedCubes returns the function that passes a value on, after it has compared the cubes within it with the others that the
// statement has passed for the same sort key or comparison, which site numbers. Its qualified name keeps it off the shards, each
// of which would see only some of them.
func WatchedCubes(oid types.OID, site int) *Func {
	return &Func{
		Name: "helios.watched_cubes", Kind: 'f', Volatility: 's', Strict: true, Ret: oid,
		Eval: func(ctx *Context, args []types.Value) (types.Value, error) {
			if ctx.cubes == nil {
				ctx.cubes = map[int]*cubeWatch{}
			}
			if ctx.cubes[site] == nil {
				ctx.cubes[site] = &cubeWatch{byDimensions: map[int][]cube{}}
			}
			return args[0], ctx.cubes[site].addWithin(oid, args[0])
		},
	}
}

// watchedBoundsMax limits the memory of a cubeWatch, and the pairs that it compares.
const watchedBoundsMax = 16 << 10

// cubeWatch remembers the cubes of one sort key or comparison in a statement.
type cubeWatch struct {
	byDimensions map[int][]cube // has a key also for cubes that it had no room for
	bounds       int            // the dimensions of all cubes together
	extended     bool           // some cube is no point
}

func (w *cubeWatch) addWithin(oid types.OID, v types.Value) (err error) {
	switch {
	case v.IsNull():
	case v.Kind() == types.KindArray:
		array := v.AsArray()
		for i := 0; i < len(array.Elems) && err == nil; i++ {
			err = w.addWithin(array.Elem, array.Elems[i])
		}
	case v.Kind() == types.KindRecord:
		fields, fieldTypes := v.AsRecord(), v.RecordTypes()
		for i := 0; i < len(fields) && err == nil; i++ {
			err = w.addWithin(fieldTypes[i].OID, fields[i])
		}
	case oid == types.CubeOID:
		err = w.add(cubeOf(v, 0))
	}
	return err
}

func (w *cubeWatch) add(c cube) error {
	n := len(c.low)
	if n == 0 {
		return nil
	}
	if slices.ContainsFunc(c.high, math.IsNaN) { // it equals every bound in cube_cmp
		return types.Errorf("0A000", "ordering a cube with NaN is not supported").WithHint("Order by its coordinates, as in c ~> 1.")
	}
	w.bounds += n
	w.extended = w.extended || compareBounds(c.low, c.high) != 0
	full := w.bounds > watchedBoundsMax
	if full {
		w.byDimensions[n] = nil
	} else {
		w.byDimensions[n] = append(w.byDimensions[n], c)
	}
	for dimensions, others := range w.byDimensions {
		if w.extended && dimensions != n && (full || slices.ContainsFunc(others, c.isMisorderedWith)) {
			return types.Errorf("0A000", "ordering these cubes of different dimensions is not supported").
				WithHint("Order by their coordinates, as in c ~> 1, or give them the same dimensions with cube_enlarge.")
		}
	}
	return nil
}

// isMisorderedWith reports whether cubeOrder contradicts cube_cmp for two cubes. It does if their common dimensions have
// the same lower bounds, and the upper ones point the other way than the first further lower bound that is not zero.
func (c cube) isMisorderedWith(d cube) bool {
	if len(c.low) < len(d.low) {
		c, d = d, c
	}
	n := len(d.low)
	if compareBounds(c.low[:n], d.low) != 0 {
		return false
	}
	further := slices.IndexFunc(c.low[n:], func(x float64) bool { return x != 0 })
	return further >= 0 && compareBounds(c.low[n+further:][:1], []float64{0})*compareBounds(c.high[:n], d.high) < 0
}

func compareBounds(p, q []float64) int {
	return slices.CompareFunc(p, q, func(p, q float64) int { return types.Compare(types.Float(p), types.Float(q)) })
}
