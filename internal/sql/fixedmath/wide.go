// Package fixedmath computes elementary functions with the same result on every processor, so that indexes can
// store their values. Those of package math differ in the last digit between amd64 and arm64, and with and without FMA.
//
// Each function works in double-double arithmetic to about 70 bits and rounds once, so its result is nearly always
// the correctly rounded one. Only operations that IEEE 754 defines exactly are used. A product that is added to
// something is either a math.FMA or converted by float64, which keeps the compiler from fusing it. Package math answers
// for zeros, infinities, NaN and other arguments with an exact result.
package fixedmath

import "math"

// wide is the number hi + lo, where hi is the nearest float64.
type wide struct{ hi, lo float64 }

func of(x float64) wide { return wide{x, 0} }

var one = of(1)

// sum is exact.
func sum(a, b float64) wide {
	s := a + b
	v := s - a
	return wide{s, (a - (s - v)) + (b - v)}
}

// ordered is sum for |a| ≥ |b|.
func ordered(a, b float64) wide {
	s := a + b
	return wide{s, b - (s - a)}
}

// product is exact.
func product(a, b float64) wide {
	p := float64(a * b)
	return wide{p, math.FMA(a, b, -p)}
}

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	s, t := sum(a.hi, b.hi), sum(a.lo, b.lo)
	s = ordered(s.hi, s.lo+t.hi)
	return ordered(s.hi, s.lo+t.lo)
}

func (a wide) sub(b wide) wide { return a.add(b.neg()) }

func (a wide) mul(b wide) wide {
	p := product(a.hi, b.hi)
	return ordered(p.hi, math.FMA(a.hi, b.lo, math.FMA(a.lo, b.hi, p.lo)))
}

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	return ordered(q, a.sub(b.mul(of(q))).hi/b.hi)
}

func (a wide) sqrt() wide {
	root := math.Sqrt(a.hi)
	if root == 0 {
		return wide{}
	}
	return ordered(root, a.sub(product(root, root)).hi/(2*root))
}

// scale multiplies by 2 to the power of n.
func (a wide) scale(n int) wide { return wide{math.Ldexp(a.hi, n), math.Ldexp(a.lo, n)} }

// series is the coefficients of a power series, from that of the constant term.
type series []wide

func newSeries(terms int, coefficient func(n int) wide) series {
	s := make(series, terms)
	for n := range s {
		s[n] = coefficient(n)
	}
	return s
}

// at evaluates the series. The terms from the seventh on are so small that float64 suffices.
func (s series) at(z wide) wide {
	const precise = 6
	tail := 0.0
	for n := len(s) - 1; n >= precise; n-- {
		tail = math.FMA(tail, z.hi, s[n].hi)
	}
	total := of(tail)
	for n := precise - 1; n >= 0; n-- {
		total = total.mul(z).add(s[n])
	}
	return total
}

func inverseFactorial(n int) wide {
	f := one
	for i := 2; i <= n; i++ {
		f = f.div(of(float64(i)))
	}
	return f
}

// ordinary reports whether x is finite and not zero.
func ordinary(x float64) bool { return x != 0 && x-x == 0 }
