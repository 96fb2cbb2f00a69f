package builtin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// The radius of the sphere that earthdistance takes the earth for.
const (
	earthMeters = 6378168
	earthMiles  = 3958.747716
	degree      = math.Pi / 180
)

// arcOfChord returns the distance on the surface for one in a straight line.
func arcOfChord(chord float64) float64 {
	return 2 * earthMeters * math.Asin(min(1, max(0, chord)/(2*earthMeters)))
}

func chordOfArc(arc float64) float64 {
	return 2 * earthMeters * math.Sin(min(math.Pi/2, max(0, arc)/(2*earthMeters)))
}

// earthFuncs are the functions of earthdistance. A location is a cube that is a point in space.
func earthFuncs() map[string]evalFunc {
	angle := func(f func(x, y, z float64) float64) evalFunc {
		return plain(func(a []types.Value) types.Value {
			p := cubeOf(a[0], 3).low
			return types.Float(f(p[0], p[1], p[2]) / degree)
		})
	}
	return map[string]evalFunc{
		"earth":     constant(types.Float(earthMeters)),
		"sec_to_gc": onFloat(func(f float64) (types.Value, error) { return types.Float(arcOfChord(f)), nil }),
		"gc_to_sec": onFloat(func(f float64) (types.Value, error) { return types.Float(chordOfArc(f)), nil }),
		"latitude":  angle(func(_, _, z float64) float64 { return math.Asin(min(1, max(-1, z/earthMeters))) }),
		"longitude": angle(func(x, y, _ float64) float64 { return math.Atan2(y, x) }),
		"ll_to_earth": onFloats(func(latitude, longitude float64) (types.Value, error) {
			switch sum := math.Abs(latitude) + math.Abs(longitude); {
			case math.IsInf(sum, 0):
				return types.Null, types.Errorf("22003", "input is out of range")
			case math.IsNaN(sum):
				return types.Null, types.Errorf("23514", "value for domain earth violates check constraint \"on_surface\"")
			}
			r := earthMeters * math.Cos(latitude*degree)
			p := []float64{r * math.Cos(longitude*degree), r * math.Sin(longitude*degree), earthMeters * math.Sin(latitude*degree)}
			return types.Cube(p, p), nil
		}),
		"earth_distance": onCubes(func(a, b cube) types.Value { return types.Float(arcOfChord(a.distance(b))) }),
		"earth_box":      plain(func(a []types.Value) types.Value { return enlargeCube(a[0], chordOfArc(a[1].AsFloat()), 3) }),
		"geo_distance": plain(func(a []types.Value) types.Value { // the haversine formula; x is the longitude
			p, q := a[0].AsCoordinates(), a[1].AsCoordinates()
			north, east := math.Sin((p[1]-q[1])*degree/2), math.Sin((p[0]-q[0])*degree/2)
			h := north*north + math.Cos(p[1]*degree)*math.Cos(q[1]*degree)*east*east
			return types.Float(2 * earthMiles * math.Asin(min(1, math.Sqrt(h))))
		}),
	}
}
