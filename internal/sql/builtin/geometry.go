package builtin

import (
	"math"
	"math/cmplx"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/geometry"
	"github.com/heliosdb/helios/types"
)

// shapeFunc computes a function from the shapes of its first and its last argument.
type shapeFunc func(ctx *Context, s, t geometry.Shape) (types.Value, error)

// ofShapes adapts a function that cannot fail.
func ofShapes(f func(s, t geometry.Shape) types.Value) shapeFunc {
	return func(_ *Context, s, t geometry.Shape) (types.Value, error) { return f(s, t), nil }
}

func shapeTest(f func(s, t geometry.Shape) bool) shapeFunc {
	return ofShapes(func(s, t geometry.Shape) types.Value { return types.Bool(f(s, t)) })
}

func shapeNumber(f func(s geometry.Shape) float64) shapeFunc {
	return ofShapes(func(s, _ geometry.Shape) types.Value { return types.Float(f(s)) })
}

// isGeometric reports whether PostgreSQL itself has the function for a geometric type.
func (f *Func) isGeometric() bool {
	return f.OID < firstExtensionOID && !strings.HasSuffix(f.Name, "_send") && (types.IsGeometric(f.Ret) || slices.ContainsFunc(f.Args, types.IsGeometric))
}

// geometricFunc returns nil for a function that is not built. PostgreSQL names most of them by a type
// and an operation, as in box_overleft, and one implementation serves all types.
func geometricFunc(fn *Func) evalFunc {
	if f := geometricConstructor(fn); f != nil {
		return f
	}
	if slices.ContainsFunc(fn.Args, func(t types.OID) bool { return !types.IsGeometric(t) || t == types.LineOID }) {
		return nil
	}
	first, last := fn.Args[0], len(fn.Args)-1
	_, operation, found := strings.Cut(fn.Name, "_")
	if !found {
		operation = fn.Name
	}
	for _, f := range []shapeFunc{
		positionTest(first, operation), sizeTest(first, operation), shapeRelation(fn, operation), shapeProperty(first, operation),
		shapeArithmetic(first, operation), shapeConversion(fn),
	} {
		if f != nil {
			return func(ctx *Context, a []types.Value) (types.Value, error) {
				return f(ctx, geometry.Of(first, a[0]), geometry.Of(fn.Args[last], a[last]))
			}
		}
	}
	return nil
}

func geometricConstructor(fn *Func) evalFunc {
	switch signature(fn) {
	case "point(float8,float8)":
		return onFloats(func(x, y float64) (types.Value, error) { return types.Coordinates(x, y), nil })
	case "circle(point,float8)":
		return plain(func(a []types.Value) types.Value {
			return types.Coordinates(append(a[0].AsCoordinates(), a[1].AsFloat())...)
		})
	case "line(point,point)":
		return func(_ *Context, a []types.Value) (types.Value, error) {
			p, q := a[0].AsCoordinates(), a[1].AsCoordinates()
			return types.LineThrough(p[0], p[1], q[0], q[1])
		}
	case "polygon(int4,circle)":
		return func(_ *Context, a []types.Value) (types.Value, error) {
			return regularPolygon(geometry.Of(types.CircleOID, a[1]), a[0].AsInt())
		}
	}
	return nil
}

func regularPolygon(circle geometry.Shape, corners int64) (types.Value, error) {
	switch {
	case geometry.Equal(circle.Radius, 0):
		return types.Null, types.Errorf("0A000", "cannot convert circle with radius zero to polygon")
	case corners < 2:
		return types.Null, types.Errorf("22023", "must request at least 2 points")
	}
	if err := checkSize(16 * corners); err != nil {
		return types.Null, err
	}
	var polygon geometry.Shape
	for i := range corners {
		sin, cos := math.Sincos(2 * math.Pi / float64(corners) * float64(i))
		polygon.Points = append(polygon.Points, circle.Points[0]+complex(-circle.Radius*cos, circle.Radius*sin))
	}
	return polygon.Value(types.PolygonOID), nil
}

// positionTest compares bounding boxes: <<, &<, |>> and their like. Polygons compare without a tolerance.
func positionTest(of types.OID, operation string) shapeFunc {
	tolerance := types.GeometricEpsilon
	if of == types.PolygonOID {
		tolerance = 0
	}
	side, over := strings.CutPrefix(operation, "over")
	side, touching := strings.CutSuffix(side, "_eq")
	direction, ok := map[string]geometry.Point{"left": 1, "right": -1, "below": -1i, "above": 1i}[side]
	if !ok {
		return nil
	}
	extent := func(s geometry.Shape) (from, to float64) { // turned so that the side is the left one
		low, high := s.Bounds()
		from, to = real(low)*real(direction), real(high)*real(direction)
		if real(direction) == 0 {
			from, to = -imag(low)*imag(direction), -imag(high)*imag(direction)
		}
		return min(from, to), max(from, to)
	}
	return shapeTest(func(s, t geometry.Shape) bool {
		_, end := extent(s)
		from, to := extent(t)
		switch {
		case over:
			return end <= to+tolerance
		case touching:
			return end <= from+tolerance
		}
		return end+tolerance < from
	})
}

func areaOf(of types.OID, s geometry.Shape) float64 {
	switch low, high := s.Bounds(); of {
	case types.BoxOID:
		return real(high-low) * imag(high-low)
	case types.CircleOID:
		return s.Radius * s.Radius * math.Pi
	}
	return s.Area()
}

// sizeTest is =, < and their like. They compare areas, the lengths of line segments, or the number of
// points of paths. Only points and line segments are equal by their position.
func sizeTest(of types.OID, operation string) shapeFunc {
	operation = strings.TrimPrefix(operation, "n_")
	test := comparisons[map[string]string{"eq": "=", "ne": "<>", "lt": "<", "le": "<=", "gt": ">", "ge": ">="}[operation]]
	size := func(s geometry.Shape) float64 { return areaOf(of, s) }
	switch {
	case test == nil:
		return nil
	case of == types.PathOID:
		size = func(s geometry.Shape) float64 { return float64(len(s.Points)) }
	case of != types.PointOID && of != types.LsegOID:
	case operation == "eq" || operation == "ne":
		return shapeTest(func(s, t geometry.Shape) bool { return slices.EqualFunc(s.Points, t.Points, geometry.Near) == test(0) })
	default:
		size = geometry.Shape.Length
	}
	return shapeTest(func(s, t geometry.Shape) bool {
		x, y := size(s), size(t)
		if geometry.Equal(x, y) {
			return test(0)
		}
		return test(types.Compare(types.Float(x), types.Float(y)))
	})
}

// shapeRelation has distance, overlap, containment and sameness.
func shapeRelation(fn *Func, operation string) shapeFunc {
	switch {
	case fn.Name == "box_distance":
		return ofShapes(func(s, t geometry.Shape) types.Value { return types.Float(cmplx.Abs(s.Center() - t.Center())) })
	case operation == "distance", strings.HasPrefix(fn.Name, "dist_"):
		return func(ctx *Context, s, t geometry.Shape) (types.Value, error) {
			d, err := s.Distance(t, ctx.check)
			return types.Float(d), err
		}
	case operation == "overlap", fn.Name == "path_inter", fn.Name == "inter_sb":
		return func(ctx *Context, s, t geometry.Shape) (types.Value, error) {
			d, err := s.Distance(t, ctx.check)
			return types.Bool(d <= types.GeometricEpsilon), err
		}
	case operation == "same":
		return func(ctx *Context, s, t geometry.Shape) (types.Value, error) {
			same, err := s.Same(t, ctx.check)
			return types.Bool(same), err
		}
	case operation == "contain", operation == "contain_pt":
		return containsShape(fn.Args[0], fn.Args[1])
	case strings.HasPrefix(operation, "contained"), strings.HasPrefix(fn.Name, "on_"):
		contains := containsShape(fn.Args[1], fn.Args[0])
		return func(ctx *Context, s, t geometry.Shape) (types.Value, error) { return contains(ctx, t, s) }
	}
	return nil
}

func containsShape(outer, inner types.OID) shapeFunc {
	tolerance := 0.0
	if inner == outer {
		tolerance = types.GeometricEpsilon
	}
	switch {
	case outer == types.BoxOID:
		return shapeTest(func(s, t geometry.Shape) bool {
			low, high := s.Bounds()
			from, to := t.Bounds()
			return real(low) <= real(from)+tolerance && imag(low) <= imag(from)+tolerance && real(to) <= real(high)+tolerance && imag(to) <= imag(high)+tolerance
		})
	case outer == types.CircleOID:
		return shapeTest(func(s, t geometry.Shape) bool {
			return cmplx.Abs(s.Points[0]-t.Points[0]) <= s.Radius-t.Radius+tolerance
		})
	case inner == types.PointOID:
		return shapeTest(func(s, t geometry.Shape) bool { return s.Encloses(t.Points[0]) })
	}
	return func(ctx *Context, s, t geometry.Shape) (types.Value, error) {
		contains, err := s.Contains(t, ctx.check)
		return types.Bool(contains), err
	}
}

func pointValue(p geometry.Point) types.Value { return types.Coordinates(real(p), imag(p)) }

func shapeProperty(of types.OID, name string) shapeFunc {
	extent := func(s geometry.Shape) geometry.Point { low, high := s.Bounds(); return high - low }
	aligned := func(axis func(geometry.Point) float64) shapeFunc { // of two points, or of a line segment's ends
		return shapeTest(func(s, t geometry.Shape) bool {
			return geometry.Equal(axis(s.Points[0]), axis(t.Points[len(t.Points)-1]))
		})
	}
	switch name {
	case "area":
		return ofShapes(func(s, _ geometry.Shape) types.Value {
			if of == types.PathOID && !s.Closed {
				return types.Null
			}
			return types.Float(areaOf(of, s))
		})
	case "width":
		return shapeNumber(func(s geometry.Shape) float64 { return real(extent(s)) })
	case "height":
		return shapeNumber(func(s geometry.Shape) float64 { return imag(extent(s)) })
	case "radius":
		return shapeNumber(func(s geometry.Shape) float64 { return s.Radius })
	case "diameter":
		return shapeNumber(func(s geometry.Shape) float64 { return 2 * s.Radius })
	case "length":
		return shapeNumber(geometry.Shape.Length)
	case "center", "point":
		return ofShapes(func(s, _ geometry.Shape) types.Value { return pointValue(s.Center()) })
	case "npoints":
		return ofShapes(func(s, _ geometry.Shape) types.Value { return types.Int(int64(len(s.Points))) })
	case "isclosed", "isopen":
		return shapeTest(func(s, _ geometry.Shape) bool { return s.Closed == (name == "isclosed") })
	case "vert", "vertical", "isvertical":
		return aligned(func(p geometry.Point) float64 { return real(p) })
	case "horiz", "horizontal", "ishorizontal":
		return aligned(func(p geometry.Point) float64 { return imag(p) })
	}
	return nil
}

// shapeArithmetic translates, or rotates and scales, a shape by a point.
func shapeArithmetic(of types.OID, operation string) shapeFunc {
	operation, byPoint := strings.CutSuffix(operation, "_pt")
	apply := map[string]func(p, q geometry.Point) geometry.Point{
		"add": func(p, q geometry.Point) geometry.Point { return p + q },
		"sub": func(p, q geometry.Point) geometry.Point { return p - q },
		"mul": func(p, q geometry.Point) geometry.Point { return p * q },
		"div": func(p, q geometry.Point) geometry.Point {
			p, norm := p*cmplx.Conj(q), real(q*cmplx.Conj(q))
			return complex(real(p)/norm, imag(p)/norm)
		},
	}[operation]
	if apply == nil || of == types.PathOID && !byPoint {
		return nil
	}
	return func(_ *Context, s, t geometry.Shape) (types.Value, error) {
		by := t.Points[0]
		if operation == "div" && by == 0 {
			return types.Null, types.Errorf("22012", "division by zero")
		}
		if of == types.BoxOID { // only two opposite corners move
			s.Points = []geometry.Point{s.Points[0], s.Points[2]}
		}
		for i, p := range s.Points {
			if s.Points[i] = apply(p, by); cmplx.IsInf(s.Points[i]) && !cmplx.IsInf(p) && !cmplx.IsInf(by) {
				return types.Null, types.Errorf("22003", "value out of range: overflow")
			}
		}
		switch operation {
		case "mul":
			s.Radius *= cmplx.Abs(by)
		case "div":
			s.Radius /= cmplx.Abs(by)
		}
		return s.Value(of), nil
	}
}

// shapeConversion has the functions that make one shape of others.
func shapeConversion(fn *Func) shapeFunc {
	switch signature(fn) {
	case "box(point)", "box(point,point)", "box(polygon)", "bound_box(box,box)", "lseg(point,point)":
		return ofShapes(func(s, t geometry.Shape) types.Value {
			return geometry.Shape{Points: slices.Concat(s.Points, t.Points)}.Value(fn.Ret)
		})
	case "lseg(box)", "diagonal(box)":
		return ofShapes(func(s, _ geometry.Shape) types.Value { return s.Value(types.BoxOID) }) // the same coordinates
	case "box(circle)":
		return ofShapes(func(s, _ geometry.Shape) types.Value { s.Radius /= math.Sqrt2; return s.Value(fn.Ret) })
	case "polygon(box)", "path(polygon)", "pclose(path)", "popen(path)":
		return ofShapes(func(s, _ geometry.Shape) types.Value { s.Closed = fn.Name != "popen"; return s.Value(fn.Ret) })
	case "polygon(path)":
		return func(_ *Context, s, _ geometry.Shape) (types.Value, error) {
			if !s.Closed {
				return types.Null, types.Errorf("22023", "open path cannot be converted to polygon")
			}
			return s.Value(fn.Ret), nil
		}
	case "polygon(circle)":
		return func(_ *Context, s, _ geometry.Shape) (types.Value, error) { return regularPolygon(s, 12) }
	case "circle(box)", "circle(polygon)":
		return ofShapes(func(s, _ geometry.Shape) types.Value {
			center, sum := s.Center(), 0.0
			for _, p := range s.Points {
				sum += cmplx.Abs(p - center)
			}
			return types.Coordinates(real(center), imag(center), sum/float64(len(s.Points)))
		})
	case "box_intersect(box,box)":
		return ofShapes(func(s, t geometry.Shape) types.Value {
			left, bottom := max(real(s.Points[0]), real(t.Points[0])), max(imag(s.Points[0]), imag(t.Points[0]))
			right, top := min(real(s.Points[2]), real(t.Points[2])), min(imag(s.Points[2]), imag(t.Points[2]))
			if max(left-right, bottom-top) > types.GeometricEpsilon {
				return types.Null
			}
			return types.Box(left, bottom, right, top)
		})
	}
	return nil
}
