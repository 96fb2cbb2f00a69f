package geometry

import "testing"

func TestConcavePolygon(t *testing.T) {
	polygon := func(points ...Point) Shape { return Shape{Points: points, Closed: true, Solid: true} }
	check := func() error { return nil }
	u := polygon(0, 6, 6+6i, 4+6i, 4+2i, 2+2i, 2+6i, 6i)
	for _, c := range []struct {
		name     string
		shape    Shape
		contains bool
		distance float64
	}{
		{"inside", polygon(1+1i, 5+1i, 3+1.5i), true, 0},
		{"itself", u, true, 0},
		{"corners inside, an edge across the gap", polygon(1+5i, 5+5i, 3+1i), false, 0},
		{"in the gap", Shape{Points: []Point{3 + 5i}}, false, 1},
		{"around it", polygon(-1-1i, 20-1i, -1+20i), false, 0},
	} {
		contains, _ := u.Contains(c.shape, check)
		distance, _ := u.Distance(c.shape, check)
		if contains != c.contains || distance != c.distance {
			t.Errorf("%s: contains %t, distance %g", c.name, contains, distance)
		}
	}
	if got, want := u.Area(), 28.0; got != want {
		t.Errorf("area %g, want %g", got, want)
	}
}
