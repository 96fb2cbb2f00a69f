package vecindex

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// The error of a one-bit code grows with its row's distance from the centre, so it cannot tell apart the rows of a tenant
// with one topic. A packed run whose members are close together therefore has a centre of its own. Packing has no vectors,
// so it codes what the fine codes estimate, and a bound allows for the errors of both codes. Fine codes stay relative to the
// Ordered's centre.

// centredRowsMin is the number of members from which a run may have its own centre, and of those that decide on it.
var centredRowsMin = threshold.Of("vecindex.centredRowsMin", 32, 4, 16)

// tightShare is the share of its members' squared distances that a centre must save.
const tightShare = 0.2

// centreFloats is the length of run.centre: the centre, run.fineRatio and padding.
func (c *coder) centreFloats() int { return c.size + 2 }

// fineRatio returns a bound on the ratio of the error of a member's fine code to that of its one-bit code.
func (r *run) fineRatio() float32 { return r.centre[len(r.centre)-2] }

func (p place) record(c *coder) fineRecord { return p.fine[p.at*c.recordBytes():][:c.recordBytes()] }

// decodeFine writes to dst the residual that a fine code estimates, and returns the code's error.
func decodeFine(dst []float32, code []byte) (deviation float32) {
	scale := math.Float32frombits(binary.LittleEndian.Uint32(code))
	for i, b := range code[fineHeader:] {
		dst[2*i], dst[2*i+1] = scale*finePairs[b][0], scale*finePairs[b][1]
	}
	return math.Float32frombits(binary.LittleEndian.Uint32(code[4:]))
}

// meanOf returns the mean residual of every step-th member that has a fine code, their mean squared length, and their number.
func (c *coder) meanOf(members []place, step int) (mean []float32, square, count float32) {
	mean, residual := make([]float32, c.size), make([]float32, c.size)
	for i := 0; i < len(members); i += step {
		if r := members[i].record(c); r.code() != nil {
			decodeFine(residual, r.code())
			count++
			square += (r.square() - square) / count
			for d, x := range residual {
				mean[d] += x
			}
		}
	}
	for d := range mean {
		mean[d] /= max(count, 1)
	}
	return mean, square, count
}

// wantsCentre reports whether a run of members is to have its own centre. It must if one comes from such a run, since that has
// no code for the Ordered's centre.
func (c *coder) wantsCentre(members []place) bool {
	if slices.ContainsFunc(members, func(m place) bool { return m.centre != nil }) {
		return true
	}
	if c.needsFine() || len(members) < centredRowsMin {
		return false
	}
	mean, square, count := c.meanOf(members, len(members)/centredRowsMin)
	return count > 1 && distance.Dot(mean, mean) > (tightShare+1/count)*square // a sample's mean is off by that much
}

// recentre fills the centre of r, a new run of the members, and replaces its one-bit codes.
func (o *Ordered) recentre(r *run, members []place) {
	c := o.c
	mean, _, _ := c.meanOf(members, 1)
	for d, x := range mean {
		r.centre[d] = o.centre[d] + x
	}
	residual, deviations, shift := make([]float32, c.size), make([]float32, len(members)), distance.Dot(mean, mean)
	var fineErrors, ownErrors float32
	for i, m := range members {
		record := m.record(c)
		if record.code() == nil {
			r.encode(i, code{scale: noCode.scale, bits: make([]uint64, c.size/64)})
			continue
		}
		deviations[i] = decodeFine(residual, record.code())
		r.encode(i, c.encode(residual, mean))
		// With this square, the estimate differs from the fine code's only by the error of the one-bit code.
		*factorAt(r.factors, distance.FactorSquare, i) = record.square() - 2*distance.Dot(residual, mean) + shift
		fineErrors, ownErrors = fineErrors+deviations[i], ownErrors+*factorAt(r.factors, distance.FactorError, i)
	}
	ratio := float32(1)
	if fineErrors > 0 && ownErrors > fineErrors/maxFineRatio {
		ratio = fineErrors / ownErrors
	}
	r.centre[c.size] = ratio
	for i, deviation := range deviations {
		own := factorAt(r.factors, distance.FactorError, i)
		*own = max(*own, deviation/ratio)
	}
}

// maxFineRatio keeps run.fineRatio finite for members that are all equal.
const maxFineRatio = 1e3

// codesFor returns the coded query and the bound coefficients for the one-bit codes of a run.
func (f *flatScan) codesFor(r *run) (*distance.CodeQuery, distance.CodeTerms) {
	if r.centre == nil {
		return &f.coded, f.weights
	}
	centre := r.centre[:f.v.c.size]
	t := f.termsFor(centre)
	t.Error = float32(math.Hypot(float64(t.Error), float64(r.fineRatio()*f.weights.Error)))
	if f.v.c.Metric == distance.InnerProduct {
		return &f.coded, t
	}
	t.Base -= t.Square * f.roundingFor(distance.Dot(f.sel.o.centre, f.sel.o.centre)) // that of the members' squares
	f.local.Set(f.rotated, centre)
	return &f.local, t
}
