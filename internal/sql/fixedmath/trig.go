package fixedmath

import (
	"math"
	"math/big"
	"sync"
)

var (
	halfPi = wide{math.Pi / 2, math.Pi/2 - 0x1.921fb54442d18p+0}

	sinSeries = newSeries(12, func(n int) wide { return inverseFactorial(2*n + 1) }) // sin(r) / r, in -r²
	cosSeries = newSeries(12, func(n int) wide { return inverseFactorial(2 * n) })   // cos(r), in -r²
)

// piBits leaves more than 200 bits of the remainder of any float64.
const piBits = 1344

// longHalfPi is π/2, by the iteration of Gauss and Legendre.
var longHalfPi = sync.OnceValue(func() *big.Float {
	long := func(x float64) *big.Float { return big.NewFloat(x).SetPrec(piBits) }
	a, b, t := long(1), long(0).Sqrt(long(0.5)), long(0.25)
	for i := range 11 {
		mean := long(0).Add(a, b)
		mean.SetMantExp(mean, -1)
		b.Sqrt(b.Mul(a, b))
		step := a.Sub(a, mean)
		t.Sub(t, step.SetMantExp(step.Mul(step, step), i))
		a = mean
	}
	a.Quo(a.Mul(a, a), t)
	return a.SetMantExp(a, -1)
})

// halfPiRest is what halfPi lacks.
const halfPiRest = math.Pi/2 - 0x1.921fb54442d18p+0 - 0x1.1a62633145c07p-54

// reduce returns the remainder of a positive x by π/2 that is nearest to 0, and the quotient modulo 4.
func reduce(x float64) (r wide, quadrant uint) {
	if x < 0x1p40 {
		n := math.RoundToEven(x / halfPi.hi)
		return of(x).sub(product(n, halfPi.hi)).sub(product(n, halfPi.lo)).sub(product(n, halfPiRest)), uint(uint64(n) % 4)
	}
	rest, turns := big.NewFloat(x).SetPrec(piBits), new(big.Float).SetPrec(piBits)
	n, _ := turns.Add(turns.Quo(rest, longHalfPi()), big.NewFloat(0.5)).Int(nil)
	rest.Sub(rest, turns.Mul(turns.SetInt(n), longHalfPi()))
	r.hi, _ = rest.Float64()
	r.lo, _ = rest.Sub(rest, big.NewFloat(r.hi)).Float64()
	return r, n.Bit(0) + 2*n.Bit(1)
}

// sine returns sin(r + quadrant * π/2).
func sine(r wide, quadrant uint) (s wide) {
	if z := r.mul(r).neg(); quadrant%2 == 0 {
		s = sinSeries.at(z).mul(r)
	} else {
		s = cosSeries.at(z)
	}
	if quadrant%4 >= 2 {
		return s.neg()
	}
	return s
}

// Sin is math.Sin.
func Sin(x float64) float64 {
	switch {
	case !ordinary(x):
		return math.Sin(x)
	case x < 0:
		return -Sin(-x)
	}
	return sine(reduce(x)).hi
}

// Cos is math.Cos.
func Cos(x float64) float64 {
	if !ordinary(x) {
		return math.Cos(x)
	}
	r, quadrant := reduce(math.Abs(x))
	return sine(r, quadrant+1).hi
}

// Tan is math.Tan.
func Tan(x float64) float64 {
	switch {
	case !ordinary(x):
		return math.Tan(x)
	case x < 0:
		return -Tan(-x)
	}
	r, quadrant := reduce(x)
	return sine(r, quadrant).div(sine(r, quadrant+1)).hi
}

// angle returns the angle of the point (x, y), for a y that is not negative and coordinates of about 1 or less.
func angle(y, x wide) wide {
	switch {
	case x.hi < 0:
		return halfPi.scale(1).sub(angle(y, x.neg()))
	case y.hi > x.hi:
		return halfPi.sub(angle(x, y))
	}
	t := y.div(x)
	if t.hi < negligible*negligible {
		return t
	}
	const halvings = 2
	for range halvings {
		t = t.div(t.mul(t).add(one).sqrt().add(one))
	}
	return atanhSeries.at(t.mul(t).neg()).mul(t).scale(halvings)
}

// Atan2 is math.Atan2.
func Atan2(y, x float64) float64 {
	if !ordinary(x) || !ordinary(y) {
		return math.Atan2(y, x)
	}
	if x > 0 && math.Abs(y/x) < negligible*negligible {
		return y / x
	}
	_, k := math.Frexp(max(math.Abs(x), math.Abs(y)))
	return math.Copysign(angle(of(math.Abs(y)).scale(-k), of(x).scale(-k)).hi, y)
}

// Atan is math.Atan.
func Atan(x float64) float64 { return Atan2(x, 1) }

// otherLeg returns sqrt(1 - x²).
func otherLeg(x float64) wide { return sum(1, -x).mul(sum(1, x)).sqrt() }

// Asin is math.Asin.
func Asin(x float64) float64 {
	if !ordinary(x) || math.Abs(x) > 1 {
		return math.Asin(x)
	}
	return math.Copysign(angle(of(math.Abs(x)), otherLeg(x)).hi, x)
}

// Acos is math.Acos.
func Acos(x float64) float64 {
	if !ordinary(x) || math.Abs(x) > 1 {
		return math.Acos(x)
	}
	return angle(otherLeg(x), of(x)).hi
}
