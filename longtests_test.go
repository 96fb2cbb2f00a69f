package helios_test

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestLongTestsTakeTurns requires that CI runs each long test once in three samples, and with every turn in nine.
func TestLongTestsTakeTurns(t *testing.T) {
	list, err := os.ReadFile(".ci/long-tests")
	if err != nil {
		t.Fatal(err)
	}
	var deferred [9][]string
	for sample := range deferred {
		out, err := exec.Command(".ci/deferred", strconv.Itoa(sample)).Output()
		if err != nil {
			t.Fatal(err)
		}
		deferred[sample] = strings.Fields(string(out))
	}
	for _, name := range regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(string(list), -1) {
		var byTriple, byTurn [3]int
		for sample, names := range deferred {
			if !slices.Contains(names, name) {
				byTriple[sample/3]++
				byTurn[sample%3]++
			}
		}
		if once := [3]int{1, 1, 1}; byTriple != once || byTurn != once {
			t.Errorf("%s runs %v times in each three samples and %v times with each turn, want %v", name, byTriple, byTurn, once)
		}
	}
}
