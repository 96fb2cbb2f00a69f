package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// cellBias corrects the distance rule for each cell. That rule treats all cells as balls of one size, but the
// rows of a cell reach farther in some directions, and some cells have neighbours of most queries. So each
// cell has a linear function of the query, which is added to the logarithm of its share.
type cellBias struct {
	centre  []float32 // mean of the training rows
	radius  float64   // their mean distance from centre
	weights []float32 // biasWidth for each cell; empty if there is no bias
}

// biasWidth returns the number of features of a vector: its elements, its distance from the centre and a
// constant, padded to whole registers.
func biasWidth(dims int) int { return (dims + 2 + 7) &^ 7 }

// features returns the inputs of the bias for a query: its direction and distance from l.centre, and a constant.
func (l *cellBias) features(q []float32, metric distance.Metric) []float32 {
	f := make([]float32, biasWidth(len(q)))
	copy(f, pointOf(q, metric))
	for i, x := range l.centre {
		f[i] -= x
	}
	far := distance.Norm(f) / l.radius
	if !(far < math.MaxFloat64) || !distance.Normalize(f) {
		clear(f)
		far = 0
	}
	f[len(q)], f[len(q)+1] = float32(min(far, 2)-1), 0.3
	return f
}

// pointOf returns a vector as it is compared with centroids: normalized for cosine and inner product,
// otherwise unchanged.
func pointOf(v []float32, metric distance.Metric) []float32 {
	if metric == distance.Cosine || metric == distance.InnerProduct {
		v = slices.Clone(v)
		distance.Normalize(v)
	}
	return v
}

// of returns the bias of each cell for a query, or nil if none was fitted.
func (l *cellBias) of(q []float32, metric distance.Metric) []float32 {
	if len(l.weights) == 0 {
		return nil
	}
	f := l.features(q, metric)
	out := make([]float32, len(l.weights)/len(f))
	distance.Dots(out, f, l.weights, len(f))
	return out
}

const (
	biasRounds = 3   // passes over the training rows
	biasStep   = 6.0 // initial learning rate
	biasReach  = 4.0 // shape.reach of the distance rule during the fit

	// biasFloatsMax is the most weights of a bias. Each search reads them all, and more would cost its router more time
	// than they save the shards.
	biasFloatsMax = 1 << 17
)

// fitBias fits the per-cell bias to the cells of the training rows' neighbours. It is a softmax regression on
// top of the distance rule, by stochastic gradient descent with a falling learning rate.
func (l *calibrator) fitBias() (cellBias, error) {
	neighbours := l.neighbours
	rows, cells, width := l.base[l.held:][:len(neighbours)], len(l.set.Cells), biasWidth(l.set.Dims)
	out := unfittedBias(rows, l.set.Metric)
	if cells*width > biasFloatsMax || !(out.radius > 0 && out.radius < 1e18 && distance.Norm(out.centre) < 1e18) {
		return cellBias{}, nil
	}
	out.weights = make([]float32, cells*width)
	rules := make([]float32, len(rows)*cells)
	for i, row := range rows {
		near, err := l.set.Ranked(row, cells)
		if err != nil {
			return cellBias{}, err
		}
		for j, w := range weights(near, biasReach) {
			rules[i*cells+indexOf(l.set, near[j].Cell)] = float32(w)
		}
	}
	biases, residual, steps := make([]float32, cells), make([]float64, cells), biasRounds*len(rows)
	for step := range steps {
		i := step % len(rows)
		f, total := out.features(rows[i], l.set.Metric), 0.0
		distance.Dots(biases, f, out.weights, width)
		for c, x := range biases {
			residual[c] = float64(rules[i*cells+c]) * math.Exp(clampBias(x))
			total += residual[c]
		}
		for c := range residual {
			residual[c] /= total
		}
		for _, row := range neighbours[i] {
			residual[l.cell[row]] -= 1 / float64(len(neighbours[i]))
		}
		for c, x := range residual {
			if math.Abs(x) < 0.1/float64(cells) {
				continue
			}
			by, w := float32(x*biasStep*float64(steps-step)/float64(steps)), out.weights[c*width:][:len(f)]
			for d, y := range f {
				w[d] -= by * y
			}
		}
	}
	return out, nil
}

// clampBias limits a bias, so that no cell's share becomes 0.
func clampBias(x float32) float64 { return float64(min(max(x, -20), 20)) }

// unfittedBias returns a cellBias with the centre and radius of the rows, and no weights.
func unfittedBias(rows [][]float32, metric distance.Metric) cellBias {
	sums, l := make([]float64, len(rows[0])), cellBias{}
	for _, row := range rows {
		for d, x := range pointOf(row, metric) {
			sums[d] += float64(x)
		}
	}
	for _, sum := range sums {
		l.centre = append(l.centre, float32(sum/float64(len(rows))))
	}
	for _, row := range rows {
		l.radius += distance.L2.Distance(pointOf(row, metric), l.centre) / float64(len(rows))
	}
	return l
}

// indexOf returns the index of a cell in set.Cells.
func indexOf(set *centroids.Set, cell uint32) int {
	i, _ := slices.BinarySearchFunc(set.Cells, cell, func(c centroids.Cell, id uint32) int { return int(int64(c.ID) - int64(id)) })
	return i
}
