package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestMeasure(t *testing.T) {
	t.Chdir(t.TempDir())
	files := map[string]string{
		"go.mod":    "module example\ngo 1.27\n",
		"durations": ". TestKnown 70 70 -\n. TestAgain 70 70 -\n. TestGone 1 1 -\n./gone TestKnown 1 1 -\n",
		"a_test.go": `package example
import "testing"
func TestKnown(t *testing.T) {}
func TestAgain(t *testing.T) {}
func TestLease(t *testing.T) { t.Run("part", func(t *testing.T) { t.Attr("sample", ""); t.Attr("lease", "short") }) }
func TestSeeded(t *testing.T) { t.Attr("sample", "7") }
func TestWrong(t *testing.T) { t.Fail() }
func BenchmarkOther(b *testing.B) {}
`,
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	err := measure("durations", []string{"."}, regexp.MustCompile("Again"))
	if err == nil || !strings.Contains(err.Error(), "TestWrong") {
		t.Errorf("got %v, want the failure of TestWrong", err)
	}
	tests, err := readDurations("durations")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, test := range tests {
		fmt.Fprintf(&got, "%s %s kept=%t\n", test.name, test.trait, test.cpu == 70)
	}
	const want = `(build) - kept=false
TestAgain - kept=false
TestKnown - kept=true
TestLease lease kept=false
TestSeeded seeded kept=false
TestWrong - kept=false
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
