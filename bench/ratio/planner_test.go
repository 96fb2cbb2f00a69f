package main

import (
	"math"
	"testing"
)

func TestSummaries(t *testing.T) {
	list := []timing{{2, 0.1}, {40, 10}, {100, 1000}}
	if got := geometricMean(list); math.Abs(got.helios-20) > 1e-9 || math.Abs(got.postgres-10) > 1e-9 {
		t.Errorf("the mean is %v", got)
	}
	if got, want := worst(list), list[1]; got != want {
		t.Errorf("the worst is %v, want %v", got, want)
	}
	if got, want := worst(list[:1]), list[0]; got != want {
		t.Errorf("the worst of quick statements is %v, want %v", got, want)
	}
}
