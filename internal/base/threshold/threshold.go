package threshold

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Variable is the environment variable that a test build reads.
const Variable = "HELIOS_THRESHOLDS"

// build is set by the linker.
var build string

// TestBuild reports whether this binary is for tests.
func TestBuild() bool { return build == "test" || testing.Testing() }

var process = func() *source {
	if !TestBuild() {
		return &source{}
	}
	s, err := parse(os.Getenv(Variable))
	if err != nil {
		panic(fmt.Sprintf("%s: %v", Variable, err))
	}
	return s
}()

// Checks reports whether to verify invariants that are too costly for a release, such as a cache's
// agreement with the store. A violation panics.
var Checks = process.spec != ""

// Of returns release, or in a test build with a seed usually a value from least to most. The name is
// that of the variable, with its package. Of may be called only to initialize a package-level variable.
func Of[T ~int | ~int64 | ~uint | ~uint32 | ~uint64](name string, release, least, most T) T {
	return T(process.value(name, int64(release), int64(least), int64(most)))
}

// Describe returns the setting that repeats this process's thresholds, and those that differ from the
// release, one on each line. It returns "" if the variable is not in effect.
func Describe() string { return process.describe() }

// source chooses the thresholds of a process. The zero value chooses those of the release.
type source struct {
	spec   string
	seeded bool
	seed   uint64
	pinned map[string]string // a number or "release", by name
	chosen map[string]int64  // those that differ from the release
}

const release = "release"

func parse(spec string) (s *source, err error) {
	s = &source{spec: spec, pinned: map[string]string{}, chosen: map[string]int64{}}
	items := strings.Split(spec, ",")
	if s.seeded = cmp.Or(items[0], release) != release; s.seeded {
		if s.seed, err = strconv.ParseUint(items[0], 10, 64); err != nil {
			return nil, fmt.Errorf("%q is neither a seed nor %q", items[0], release)
		}
	}
	for _, item := range items[1:] {
		name, value, _ := strings.Cut(item, "=")
		if _, err := strconv.ParseInt(value, 10, 64); err != nil && value != release {
			return nil, fmt.Errorf("%q is neither NAME=NUMBER nor NAME=%s", item, release)
		}
		s.pinned[name] = value
	}
	return s, nil
}

func (s *source) value(name string, released, least, most int64) int64 {
	if least < 1 || most < least {
		panic(fmt.Sprintf("threshold %s has the range %d to %d", name, least, most))
	}
	v := released
	if text, pinned := s.pinned[name]; pinned && text != release {
		v, _ = strconv.ParseInt(text, 10, 64) // parse has checked it
	} else if s.seeded && !pinned {
		v = s.draw(name, released, least, most)
	}
	if v != released {
		s.chosen[name] = v
	}
	return v
}

// draw keeps one threshold in eight at its release value, so that small and large ones meet. It spreads
// the others evenly over the orders of magnitude of their range.
func (s *source) draw(name string, released, least, most int64) int64 {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	random := rand.New(rand.NewPCG(s.seed, hash.Sum64()))
	if random.IntN(8) == 0 {
		return released
	}
	return min(most, int64(float64(least)*math.Pow(float64(most+1)/float64(least), random.Float64())))
}

func (s *source) describe() string {
	if s.spec == "" {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s=%s\n", Variable, s.spec)
	for _, name := range slices.Sorted(maps.Keys(s.chosen)) {
		fmt.Fprintf(&b, "\t%s=%d\n", name, s.chosen[name])
	}
	return b.String()
}
