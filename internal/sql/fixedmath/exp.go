package fixedmath

import "math"

var (
	ln2  = wide{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	ln10 = wide{math.Ln10, math.Ln10 - 0x1.26bb1bbb55516p+1}

	expm1Series = newSeries(17, func(n int) wide { return inverseFactorial(n + 1) })       // (exp(z) - 1) / z
	atanhSeries = newSeries(17, func(n int) wide { return one.div(of(float64(2*n + 1))) }) // atanh(s) / s, in s²
)

const (
	expMax     = 750     // exp overflows above it, and is 0 below its negative
	negligible = 0x1p-30 // below it, x² does not change the rounding of 1
)

// expParts returns m and k such that exp(x) = (1 + m) * 2^k.
func expParts(x wide) (m wide, k int) {
	n := math.RoundToEven(x.hi / math.Ln2)
	r := x.sub(ln2.mul(of(n)))
	return expm1Series.at(r).mul(r), int(n)
}

func exp(x wide) float64 {
	switch {
	case x.hi > expMax:
		return math.Inf(1)
	case x.hi < -expMax:
		return 0
	}
	m, k := expParts(x)
	return math.Ldexp(m.add(one).hi, k)
}

// expm1 returns exp(x) - 1 for an x whose result is far from overflow.
func expm1(x float64) wide {
	m, k := expParts(of(x))
	if k == 0 {
		return m
	}
	return m.add(one).scale(k).sub(one)
}

// log takes a positive, finite x.
func log(x wide) wide {
	fraction, k := math.Frexp(x.hi)
	if fraction < math.Sqrt2/2 {
		k--
	}
	m := x.scale(-k)
	s := m.sub(one).div(m.add(one))
	return atanhSeries.at(s.mul(s)).mul(s.add(s)).add(ln2.mul(of(float64(k))))
}

// Exp is math.Exp.
func Exp(x float64) float64 {
	if !ordinary(x) {
		return math.Exp(x)
	}
	return exp(of(x))
}

// Log is math.Log.
func Log(x float64) float64 {
	if !ordinary(x) || x < 0 {
		return math.Log(x)
	}
	return log(of(x)).hi
}

// Log10 is math.Log10.
func Log10(x float64) float64 {
	if !ordinary(x) || x < 0 {
		return math.Log10(x)
	}
	return log(of(x)).div(ln10).hi
}

// Pow is math.Pow.
func Pow(x, y float64) float64 {
	switch {
	case !ordinary(x), !ordinary(y), y == 1, math.Abs(x) == 1, x < 0 && y != math.Trunc(y):
		return math.Pow(x, y)
	case y == 2:
		return x * x
	case x < 0 && math.Mod(y, 2) != 0:
		return -Pow(-x, y)
	}
	l := log(of(math.Abs(x)))
	if rough := l.hi * y; math.Abs(rough) > expMax {
		return exp(of(rough))
	}
	return exp(l.mul(of(y)))
}

// Cbrt is math.Cbrt.
func Cbrt(x float64) float64 {
	if !ordinary(x) {
		return x
	}
	return math.Copysign(exp(log(of(math.Abs(x))).div(of(3))), x)
}

// oneSided is the argument above which exp(-x) is lost beside exp(x).
const oneSided = 40

// Sinh is math.Sinh.
func Sinh(x float64) float64 {
	switch a := math.Abs(x); {
	case !ordinary(x), a < negligible:
		return x
	case a > oneSided:
		return math.Copysign(exp(of(a).sub(ln2)), x)
	default:
		m := expm1(a)
		return math.Copysign(m.add(m.div(m.add(one))).hi/2, x)
	}
}

// Cosh is math.Cosh.
func Cosh(x float64) float64 {
	switch a := math.Abs(x); {
	case !ordinary(x):
		return math.Cosh(x)
	case a > oneSided:
		return exp(of(a).sub(ln2))
	default:
		e := expm1(a).add(one)
		return e.add(one.div(e)).hi / 2
	}
}

// Tanh is math.Tanh.
func Tanh(x float64) float64 {
	switch a := math.Abs(x); {
	case math.IsNaN(x), a < negligible:
		return x
	case a > oneSided:
		return math.Copysign(1, x)
	default:
		m := expm1(2 * a)
		return math.Copysign(m.div(m.add(of(2))).hi, x)
	}
}
