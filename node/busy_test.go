package node

import "testing"

func TestProcessorTimes(t *testing.T) {
	for line, want := range map[string]processorTimes{
		"cpu  100 1 20 800 70 2 3 4 50 0\n": {working: 130, all: 1000}, // a guest's ticks are among the user's
		"cpu  100 1":                        {},
		"":                                  {},
	} {
		if got := parseProcessorTimes(line); got != want {
			t.Errorf("%q: %+v, want %+v", line, got, want)
		}
	}
}
