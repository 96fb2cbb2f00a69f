package console

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"
)

// powerIterations is enough for a picture; the axes need not converge exactly.
const powerIterations = 24

// project maps vectors of equal length to their first two principal components. Distances from the
// mean are capped at their median, or one outlying cell would claim an axis. Power iteration from a
// fixed start keeps the picture the same at each refresh.
func project(vectors [][]float32) [][2]float64 {
	rows, mean := make([][]float64, len(vectors)), make([]float64, len(vectors[0]))
	for i, v := range vectors {
		rows[i] = make([]float64, len(v))
		for j, x := range v {
			rows[i][j] = float64(x)
		}
		floats.AddScaled(mean, 1/float64(len(vectors)), rows[i])
	}
	norms := make([]float64, len(rows))
	for i, row := range rows {
		floats.Sub(row, mean)
		norms[i] = floats.Norm(row, 2)
	}
	median := slices.Sorted(slices.Values(norms))[len(norms)/2]
	for i, row := range rows {
		if norms[i] > median {
			floats.Scale(median/norms[i], row)
		}
	}
	out := make([][2]float64, len(rows))
	for component := range 2 {
		axis := principalAxis(rows)
		for i, row := range rows {
			out[i][component] = floats.Dot(row, axis)
			floats.AddScaled(row, -out[i][component], axis)
		}
	}
	return out
}

// principalAxis returns the unit direction of greatest variance, or zeros if there is no variance.
func principalAxis(rows [][]float64) []float64 {
	axis := make([]float64, len(rows[0]))
	for j := range axis {
		axis[j] = math.Sin(float64(j + 1))
	}
	for range powerIterations {
		next := make([]float64, len(axis))
		for _, row := range rows {
			floats.AddScaled(next, floats.Dot(row, axis), row)
		}
		norm := floats.Norm(next, 2)
		if norm == 0 {
			return next
		}
		floats.Scale(1/norm, next)
		axis = next
	}
	return axis
}
