package fixedmath

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

type function struct {
	fixed, standard func(float64) float64
	least, greatest float64 // of the arguments for which package math is accurate
}

var functions = map[string]function{
	"exp": {Exp, math.Exp, -700, 700}, "log": {Log, math.Log, 1e-300, 1e300}, "log10": {Log10, math.Log10, 2, 1e300},
	"cbrt": {Cbrt, math.Cbrt, -1e300, 1e300},
	"sin":  {Sin, math.Sin, -3, 3}, "cos": {Cos, math.Cos, -1.5, 1.5}, "tan": {Tan, math.Tan, -1.5, 1.5},
	"asin": {Asin, math.Asin, -0.9, 0.9}, "acos": {Acos, math.Acos, -0.9, 0.7}, "atan": {Atan, math.Atan, -1e300, 1e300},
	"sinh": {Sinh, math.Sinh, -700, 700}, "cosh": {Cosh, math.Cosh, -700, 700}, "tanh": {Tanh, math.Tanh, -700, 700},
}

func near(a, b, tolerance float64) bool {
	return a == b || math.IsNaN(a) && math.IsNaN(b) || math.Abs(a-b) <= tolerance*math.Abs(b)
}

func TestAgreesWithPackageMath(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for name, f := range functions {
			x := rapid.Float64Range(f.least, f.greatest).Draw(t, name)
			if got, want := f.fixed(x), f.standard(x); !near(got, want, 1e-14) {
				t.Fatalf("%s(%v) = %v, want about %v", name, x, got, want)
			}
		}
	})
}

func TestSpecialArguments(t *testing.T) {
	special := []float64{0, math.Copysign(0, -1), 1, -1, 2, -2, -3, 0.5, 5000, -5000, math.Inf(1), math.Inf(-1), math.NaN()}
	for _, x := range special {
		for name, f := range functions {
			if got, want := f.fixed(x), f.standard(x); !near(got, want, 1e-14) || got == 0 && math.Signbit(got) != math.Signbit(want) {
				t.Errorf("%s(%v) = %v, want %v", name, x, got, want)
			}
		}
		for _, y := range special {
			if got, want := Pow(x, y), math.Pow(x, y); !near(got, want, 1e-14) {
				t.Errorf("pow(%v, %v) = %v, want %v", x, y, got, want)
			}
			if got, want := Atan2(x, y), math.Atan2(x, y); !near(got, want, 1e-14) {
				t.Errorf("atan2(%v, %v) = %v, want %v", x, y, got, want)
			}
		}
	}
}

// The results are those of arithmetic with 2,000 bits, rounded once. Indexes store them, so they must never change.
func TestCorrectlyRounded(t *testing.T) {
	for _, c := range []struct {
		name    string
		x, want float64
	}{
		{"exp", 1, 2.718281828459045},
		{"exp", -0.3, 0.7408182206817179},
		{"exp", 88.7, 3.325986980250579e+38},
		{"exp", -600.1, 2.398177973791773e-261},
		{"log", 1.0000001, 9.999999505838704e-08},
		{"log", 0.7, -0.35667494393873245},
		{"log", 3e+200, 461.61563088747727},
		{"log", 5e-324, -744.4400719213812},
		{"log10", 1000, 3.0},
		{"log10", 0.3, -0.5228787452803376},
		{"log10", 2, 0.3010299956639812},
		{"cbrt", 27, 3.0},
		{"cbrt", 2, 1.2599210498948732},
		{"cbrt", 1e-07, 0.004641588833612779},
		{"sin", 3.141592653589793, 1.2246467991473532e-16},
		{"sin", 0.5, 0.479425538604203},
		{"sin", 1000000000.0, 0.5458434494486996},
		{"sin", 1e+22, -0.8522008497671888},
		{"sin", 1.7e+308, -0.5952560848632077},
		{"cos", 1.5707963267948966, 6.123233995736766e-17},
		{"cos", 0.8, 0.6967067093471654},
		{"cos", 12345.678, 0.7101193587160628},
		{"cos", 1e+100, 0.9247242387519338},
		{"tan", 1.5707963267948966, 1.633123935319537e+16},
		{"tan", 0.2, 0.2027100355086725},
		{"tan", 100, -0.5872139151569291},
		{"asin", 0.5, 0.5235987755982989},
		{"asin", 0.9999999, 1.5703491131957876},
		{"asin", 1e-05, 1.0000000000166668e-05},
		{"acos", 0.5, 1.0471975511965979},
		{"acos", -0.3, 1.8754889808102941},
		{"acos", 0.9999999, 0.00044721359910904126},
		{"atan", 0.9, 0.7328151017865066},
		{"atan", 7, 1.4288992721907328},
		{"atan", 1e-08, 1e-08},
		{"sinh", 1e-05, 1.0000000000166668e-05},
		{"sinh", 2, 3.6268604078470186},
		{"sinh", 710, 1.1169973830808555e+308},
		{"cosh", 0.1, 1.0050041680558035},
		{"cosh", 30, 5343237290762.231},
		{"tanh", 0.01, 0.00999966667999946},
		{"tanh", 3, 0.9950547536867305},
	} {
		if got := functions[c.name].fixed(c.x); got != c.want {
			t.Errorf("%s(%v) = %v, want %v", c.name, c.x, got, c.want)
		}
	}
	for _, c := range [][3]float64{
		{10, 15, 1000000000000000.0},
		{10, -3, 0.001},
		{2, 0.5, 1.4142135623730951},
		{1.0001, 123456.7, 229820.24931718214},
		{-7, 5, -16807.0},
		{0.3, -200.5, 6.873666052294267e+104},
	} {
		if got := Pow(c[0], c[1]); got != c[2] {
			t.Errorf("pow(%v, %v) = %v, want %v", c[0], c[1], got, c[2])
		}
	}
}
