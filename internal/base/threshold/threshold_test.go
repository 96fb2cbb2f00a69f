package threshold

import (
	"strconv"
	"testing"
)

func mustParse(t *testing.T, spec string) *source {
	t.Helper()
	s, err := parse(spec)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDraw(t *testing.T) {
	seen, differ := map[int64]int{}, 0
	for seed := range 800 {
		spec := strconv.Itoa(seed)
		first, second := mustParse(t, spec), mustParse(t, spec)
		other := second.value("other", 1000, 2, 5)
		v := first.value("one", 1000, 2, 5)
		if again := second.value("one", 1000, 2, 5); again != v {
			t.Fatalf("seed %d gives %d, and %d after another threshold", seed, v, again)
		}
		if seen[v]++; other != v {
			differ++
		}
	}
	if len(seen) != 5 || min(seen[2], seen[3], seen[4], seen[5], seen[1000]) < 50 || differ < 400 {
		t.Errorf("values %v; two thresholds differ under %d seeds", seen, differ)
	}
}

func TestSpec(t *testing.T) {
	for spec, want := range map[string]string{
		"":                   "",
		"release":            "HELIOS_THRESHOLDS=release\n",
		"release,a=7":        "HELIOS_THRESHOLDS=release,a=7\n\ta=7\n",
		"3,a=release,b=12":   "HELIOS_THRESHOLDS=3,a=release,b=12\n\tb=12\n",
		"release,unknown=12": "HELIOS_THRESHOLDS=release,unknown=12\n",
	} {
		s := mustParse(t, spec)
		s.value("a", 1000, 2, 5)
		s.value("b", 1000, 2, 5)
		if got := s.describe(); got != want {
			t.Errorf("%q: got %q, want %q", spec, got, want)
		}
	}
	for _, spec := range []string{"x", "1,a", "1,a=b", "-1"} {
		if _, err := parse(spec); err == nil {
			t.Errorf("%q is accepted", spec)
		}
	}
	if got := new(source).value("a", 1000, 2, 5); got != 1000 {
		t.Errorf("a release build has %d", got)
	}
}
