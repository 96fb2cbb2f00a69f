// Package geometry has the algorithms behind the operators of points, boxes, circles, line segments,
// paths and polygons.
package geometry

import (
	"iter"
	"math"
	"math/cmplx"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Point is a point of the plane. PostgreSQL adds and multiplies points as complex numbers.
type Point = complex128

// Shape is a geometric value other than a line: a sequence of points, widened by Radius.
type Shape struct {
	Points []Point
	Radius float64
	Closed bool // the last point is joined to the first
	Solid  bool // the interior belongs to it
}

// Of returns the shape of a value. A box has four corners, clockwise from the lower left one.
func Of(oid types.OID, v types.Value) Shape {
	n := v.AsCoordinates()
	var s Shape
	for i := 0; i+1 < len(n); i += 2 {
		s.Points = append(s.Points, complex(n[i], n[i+1]))
	}
	switch oid {
	case types.BoxOID:
		s.Points = []Point{s.Points[1], complex(n[2], n[1]), s.Points[0], complex(n[0], n[3])}
		fallthrough
	case types.PolygonOID:
		s.Closed, s.Solid = true, true
	case types.CircleOID:
		s.Radius = n[2]
	case types.PathOID:
		s.Closed = n[len(n)-1] != 0
	}
	return s
}

// Value returns the shape as a value of a type. A box is the bounding box.
func (s Shape) Value(oid types.OID) types.Value {
	var n []float64
	for _, p := range s.Points {
		n = append(n, real(p), imag(p))
	}
	switch {
	case oid == types.BoxOID:
		low, high := s.Bounds()
		return types.Box(real(low), imag(low), real(high), imag(high))
	case oid == types.CircleOID:
		n = append(n, s.Radius)
	case oid == types.PathOID && s.Closed:
		n = append(n, 1)
	case oid == types.PathOID:
		n = append(n, 0)
	}
	return types.Coordinates(n...)
}

// Bounds returns the lower left and the upper right corner of the bounding box.
func (s Shape) Bounds() (low, high Point) {
	low, high = s.Points[0], s.Points[0]
	for _, p := range s.Points {
		low = complex(min(real(low), real(p)), min(imag(low), imag(p)))
		high = complex(max(real(high), real(p)), max(imag(high), imag(p)))
	}
	margin := complex(s.Radius, s.Radius)
	return low - margin, high + margin
}

// Center returns the mean of the points.
func (s Shape) Center() Point {
	var sum Point
	for _, p := range s.Points {
		sum += p
	}
	n := float64(len(s.Points))
	return complex(real(sum)/n, imag(sum)/n)
}

type segment struct{ a, b Point }

// segments yields the edges; a single point is an edge of length zero.
func (s Shape) segments() iter.Seq[segment] {
	return func(yield func(segment) bool) {
		for i, p := range s.Points {
			if last := i == len(s.Points)-1; (!last || s.Closed || i == 0) && !yield(segment{p, s.Points[(i+1)%len(s.Points)]}) {
				return
			}
		}
	}
}

// Length returns the total length of the edges.
func (s Shape) Length() (sum float64) {
	for e := range s.segments() {
		sum += cmplx.Abs(e.b - e.a)
	}
	return sum
}

// Area returns the area that the edges of a closed shape enclose.
func (s Shape) Area() (sum float64) {
	for e := range s.segments() {
		sum += cross(e.a, e.b)
	}
	return math.Abs(sum) / 2
}

// The conversions keep the compiler from fusing operations, whose results would depend on the processor.
func cross(p, q Point) float64 { return float64(real(p)*imag(q)) - float64(imag(p)*real(q)) }
func dot(p, q Point) float64   { return float64(real(p)*real(q)) + float64(imag(p)*imag(q)) }

func (e segment) at(t float64) Point { return e.a + complex(t, 0)*(e.b-e.a) }

// nearest returns how far along the segment, from 0 to 1, the point nearest to p lies.
func (e segment) nearest(p Point) float64 {
	if e.a == e.b {
		return 0
	}
	return min(1, max(0, dot(p-e.a, e.b-e.a)/dot(e.b-e.a, e.b-e.a)))
}

func (e segment) distanceTo(p Point) float64 { return cmplx.Abs(p - e.at(e.nearest(p))) }

// crossing returns how far along e the segment f crosses it; ok is false if it does not, or is parallel.
func (e segment) crossing(f segment) (t float64, ok bool) {
	d := cross(e.b-e.a, f.b-f.a)
	t, u := cross(f.a-e.a, f.b-f.a)/d, cross(f.a-e.a, e.b-e.a)/d
	return t, t >= 0 && t <= 1 && u >= 0 && u <= 1
}

// Encloses reports whether a point is on an edge or, by the winding number, inside a closed shape.
func (s Shape) Encloses(p Point) bool {
	winding := 0
	for e := range s.segments() {
		switch side := cross(e.b-e.a, p-e.a); {
		case e.distanceTo(p) <= types.GeometricEpsilon:
			return true
		case imag(e.a) <= imag(p) && imag(e.b) > imag(p) && side > 0:
			winding++
		case imag(e.a) > imag(p) && imag(e.b) <= imag(p) && side < 0:
			winding--
		}
	}
	return s.Closed && winding != 0
}

// Distance returns the least distance between two shapes. It calls check, which may end it, for each edge of s.
func (s Shape) Distance(t Shape, check func() error) (float64, error) {
	if s.Solid && s.Encloses(t.Points[0]) || t.Solid && t.Encloses(s.Points[0]) {
		return 0, nil
	}
	least := math.Inf(1)
	for e := range s.segments() {
		if err := check(); err != nil {
			return 0, err
		}
		for f := range t.segments() {
			if _, ok := e.crossing(f); ok {
				return 0, nil
			}
			least = min(least, e.distanceTo(f.a), e.distanceTo(f.b), f.distanceTo(e.a), f.distanceTo(e.b))
		}
	}
	return max(0, least-(s.Radius+t.Radius)), nil
}

// Contains reports whether the edges of t lie within a closed shape. It cuts each edge where it meets
// the boundary, and tests the middle of each piece. It calls check as Distance does.
func (s Shape) Contains(t Shape, check func() error) (bool, error) {
	for e := range t.segments() {
		cuts := []float64{0, 1}
		for f := range s.segments() {
			if at, ok := e.crossing(f); ok {
				cuts = append(cuts, at)
			}
			if e.distanceTo(f.a) <= types.GeometricEpsilon {
				cuts = append(cuts, e.nearest(f.a))
			}
		}
		slices.Sort(cuts)
		for i := 1; i < len(cuts); i++ {
			if err := check(); err != nil || !s.Encloses(e.at((cuts[i-1]+cuts[i])/2)) {
				return false, err
			}
		}
	}
	return true, nil
}

// Near reports whether two points are equal within the tolerance of geometric operators.
func Near(p, q Point) bool { return Equal(real(p), real(q)) && Equal(imag(p), imag(q)) }

// Equal is Near for numbers. NaN equals itself.
func Equal(x, y float64) bool {
	return x == y || math.Abs(x-y) <= types.GeometricEpsilon || math.IsNaN(x) && math.IsNaN(y)
}

// Same reports whether two closed shapes have the same points in the same cyclic order, in either
// direction. It calls check as Distance does.
func (s Shape) Same(t Shape, check func() error) (bool, error) {
	n := len(s.Points)
	if n != len(t.Points) || !Equal(s.Radius, t.Radius) {
		return false, nil
	}
	for start := range n {
		for _, step := range []int{1, n - 1} {
			i := 0
			for i < n && Near(s.Points[i], t.Points[(start+i*step)%n]) {
				i++
			}
			if err := check(); err != nil || i == n {
				return i == n, err
			}
		}
	}
	return false, nil
}
