package builtin

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/heliosdb/helios/types"
)

// cube has the corners of a cube. Dimensions that it lacks count as 0.
type cube struct{ low, high []float64 }

// cubeOf returns the cube of a value with at least the given number of dimensions.
func cubeOf(v types.Value, dimensions int) cube {
	low, high := v.AsCube()
	zeros := make([]float64, max(0, dimensions-len(low)))
	return cube{append(low, zeros...), append(high, zeros...)}
}

// cornersOf returns a cube whose low and high are the first and the second corner, as they were written.
func cornersOf(v types.Value) cube {
	first, second := v.AsCorners()
	return cube{first, second}
}

// comparedCube is cubeOf as PostgreSQL's comparisons see it: a dimension with NaN has its second corner for both bounds.
func comparedCube(v types.Value, dimensions int) cube {
	c := cubeOf(v, dimensions)
	if !slices.ContainsFunc(c.high, math.IsNaN) {
		return c
	}
	for i, second := range cornersOf(v).high {
		if math.IsNaN(c.high[i]) {
			c.low[i], c.high[i] = second, second
		}
	}
	return c
}

// boundsOf is cubeOf with the signs of zeros.
func boundsOf(v types.Value) cube {
	c := cornersOf(v)
	for i := range c.low {
		if cmp.Less(-c.low[i], -c.high[i]) { // NaN is the greatest
			c.low[i], c.high[i] = c.high[i], c.low[i]
		}
	}
	return c
}

func (c cube) value() (types.Value, error) {
	if len(c.low) > types.CubeDimensionsMax {
		return types.Null, types.Errorf("54000", "a cube cannot have more than %d dimensions", types.CubeDimensionsMax)
	}
	return types.Cube(c.low, c.high), nil
}

// onCubes adapts a function of two cubes, which it gives the same number of dimensions.
func onCubes(f func(a, b cube) types.Value) evalFunc {
	return plain(func(args []types.Value) types.Value {
		dimensions := max(len(args[0].AsBytes()), len(args[1].AsBytes())) / 16
		return f(cubeOf(args[0], dimensions), cubeOf(args[1], dimensions))
	})
}

// gaps returns the distance between two cubes in each dimension.
func (c cube) gaps(d cube) []float64 {
	gaps := make([]float64, len(c.low))
	for i := range gaps {
		gaps[i] = max(0, d.low[i]-c.high[i], c.low[i]-d.high[i])
	}
	return gaps
}

func (c cube) distance(d cube) float64 {
	sum := 0.0
	for _, gap := range c.gaps(d) {
		sum += float64(gap * gap)
	}
	return math.Sqrt(sum)
}

// cubeContains ignores the dimensions that only the outer cube has, as PostgreSQL does.
func cubeContains(outer, inner types.Value) types.Value {
	b := cubeOf(inner, 0)
	a := cubeOf(outer, len(b.low))
	for i := range b.low {
		if a.low[i] > b.low[i] || a.high[i] < b.high[i] {
			return types.Bool(false)
		}
	}
	return types.Bool(true)
}

// cubesOverlap holds unless some bounds part the cubes, which NaN never does.
func cubesOverlap(args []types.Value) types.Value {
	dimensions := max(len(args[0].AsBytes()), len(args[1].AsBytes())) / 16
	a, b := comparedCube(args[0], dimensions), comparedCube(args[1], dimensions)
	for i := range a.low {
		if a.low[i] > b.high[i] || a.high[i] < b.low[i] {
			return types.Bool(false)
		}
	}
	return types.Bool(true)
}

// cubeFuncs are the functions of cube and earthdistance.
func cubeFuncs() map[string]evalFunc {
	combine := func(outer bool) evalFunc {
		return onCubes(func(a, b cube) types.Value {
			for i := range a.low {
				if outer {
					a.low[i], a.high[i] = min(a.low[i], b.low[i]), max(a.high[i], b.high[i])
				} else {
					a.low[i], a.high[i] = max(a.low[i], b.low[i]), min(a.high[i], b.high[i])
				}
			}
			return types.Cube(a.low, a.high)
		})
	}
	widest := func(a, b cube) float64 { return slices.Max(append(a.gaps(b), 0)) }
	m := map[string]evalFunc{
		"cube": makeCube, "cube_subset": cubeSubset, "cube_union": combine(true), "cube_inter": combine(false),
		"cube_contains":      plain(func(a []types.Value) types.Value { return cubeContains(a[0], a[1]) }),
		"cube_contained":     plain(func(a []types.Value) types.Value { return cubeContains(a[1], a[0]) }),
		"cube_overlap":       plain(cubesOverlap),
		"cube_distance":      onCubes(func(a, b cube) types.Value { return types.Float(a.distance(b)) }),
		"distance_chebyshev": onCubes(func(a, b cube) types.Value { return types.Float(widest(a, b)) }),
		"distance_taxicab": onCubes(func(a, b cube) types.Value {
			sum := 0.0
			for _, gap := range a.gaps(b) {
				sum += gap
			}
			return types.Float(sum)
		}),
		"cube_enlarge": plain(func(a []types.Value) types.Value { return enlargeCube(a[0], a[1].AsFloat(), int(a[2].AsInt())) }),
	}
	maps.Copy(m, cubeProperties())
	maps.Copy(m, earthFuncs())
	return m
}

func cubeProperties() map[string]evalFunc {
	of := func(f func(c cube) types.Value) evalFunc {
		return plain(func(a []types.Value) types.Value { return f(cubeOf(a[0], 0)) })
	}
	orZero := func(corner []float64, n int64) types.Value {
		if n < 1 || n > int64(len(corner)) {
			return types.Float(0)
		}
		return types.Float(corner[n-1])
	}
	return map[string]evalFunc{
		"cube_dim":      of(func(c cube) types.Value { return types.Int(int64(len(c.low))) }),
		"cube_is_point": of(func(c cube) types.Value { return types.Bool(slices.Equal(c.low, c.high)) }),
		"cube_size": of(func(c cube) types.Value {
			size := float64(min(1, len(c.low)))
			for i := range c.low {
				size *= c.high[i] - c.low[i]
			}
			return types.Float(size)
		}),
		"cube_ll_coord": plain(func(a []types.Value) types.Value { return orZero(boundsOf(a[0]).low, a[1].AsInt()) }),
		"cube_ur_coord": plain(func(a []types.Value) types.Value { return orZero(boundsOf(a[0]).high, a[1].AsInt()) }),
		"cube_coord": func(_ *Context, a []types.Value) (types.Value, error) {
			c, n := cornersOf(a[0]), a[1].AsInt()
			if n < 1 || n > int64(2*len(c.low)) {
				return types.Null, types.Errorf("2202E", "cube index %d is out of bounds", n)
			}
			return orZero(slices.Concat(c.low, c.high), n), nil
		},
		"cube_coord_llur": func(_ *Context, a []types.Value) (types.Value, error) {
			c, n := boundsOf(a[0]), max(a[1].AsInt(), -a[1].AsInt())
			if n == 0 {
				return types.Null, types.Errorf("2202E", "zero cube index is not defined")
			}
			bound := orZero([][]float64{c.high, c.low}[n%2], (n+1)/2)
			if a[1].AsInt() < 0 {
				return types.Float(-bound.AsFloat()), nil
			}
			return bound, nil
		},
	}
}

// makeCube adds dimensions, from numbers or arrays of one or two corners, to a cube or to none.
func makeCube(_ *Context, a []types.Value) (types.Value, error) {
	var c cube
	if a[0].Kind() == types.KindBytes {
		c, a = cornersOf(a[0]), a[1:]
	}
	low, high := a[:1], a[len(a)-1:]
	if a[0].Kind() == types.KindArray {
		low, high = low[0].AsArray().Elems, high[0].AsArray().Elems
	}
	switch {
	case slices.ContainsFunc(low, types.Value.IsNull) || slices.ContainsFunc(high, types.Value.IsNull):
		return types.Null, errCubeNulls()
	case len(low) != len(high):
		return types.Null, types.Errorf("2202E", "UR and LL arrays must be of same length")
	}
	for i := range low {
		c.low, c.high = append(c.low, low[i].AsFloat()), append(c.high, high[i].AsFloat())
	}
	return c.value()
}

func errCubeNulls() error { return types.Errorf("2202E", "cannot work with arrays containing NULLs") }

func cubeSubset(_ *Context, a []types.Value) (types.Value, error) {
	from, to := cornersOf(a[0]), cube{}
	for _, e := range a[1].AsArray().Elems {
		if e.IsNull() {
			return types.Null, errCubeNulls()
		}
		i := int(e.AsInt()) - 1
		if i < 0 || i >= len(from.low) {
			return types.Null, types.Errorf("2202E", "Index out of bounds")
		}
		to.low, to.high = append(to.low, from.low[i]), append(to.high, from.high[i])
	}
	return to.value()
}

// enlargeCube adds dimensions only if it grows. A side that would become negative shrinks to its middle.
func enlargeCube(v types.Value, radius float64, dimensions int) types.Value {
	if radius <= 0 {
		dimensions = 0
	}
	c := cubeOf(v, min(dimensions, types.CubeDimensionsMax))
	for i := range c.low {
		if c.low[i], c.high[i] = c.low[i]-radius, c.high[i]+radius; c.low[i] > c.high[i] {
			c.low[i] = (c.low[i] + c.high[i]) / 2
			c.high[i] = c.low[i]
		}
	}
	return types.Cube(c.low, c.high)
}
