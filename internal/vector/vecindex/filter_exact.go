package vecindex

import "math"

// ComparedMost returns the number of rows up to which comparing all rows that another index has found
// is cheaper than a filtered search of the lists for the k nearest.
func (v *View) ComparedMost(k int) int {
	return int(2 * math.Sqrt(float64(k)*float64(v.rows)))
}
