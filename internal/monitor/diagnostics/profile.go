package diagnostics

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/heliosdb/helios/internal/base/retry"
)

// MaxDuration bounds a profile that samples over time.
const MaxDuration = 5 * time.Minute

// cpuProfiles lets concurrent callers share a profile: Go records one at a time, and the demo runs
// a whole cluster in one process.
var cpuProfiles singleflight.Group

func cpuProfile(ctx context.Context, d time.Duration) ([]byte, error) {
	profile, err, _ := cpuProfiles.Do(d.String(), func() (any, error) {
		var out bytes.Buffer
		if err := pprof.StartCPUProfile(&out); err != nil {
			return []byte(nil), err
		}
		err := retry.Sleep(ctx, d)
		pprof.StopCPUProfile()
		return out.Bytes(), err
	})
	return profile.([]byte), err
}

// contention counts the requests for which the runtime samples blocking and mutex waits. The sampling
// slows the process down, so it is off otherwise.
var contention struct {
	sync.Mutex
	requests int
}

func sampleContention(ctx context.Context, d time.Duration) error {
	add := func(n int) {
		contention.Lock()
		defer contention.Unlock()
		contention.requests += n
		on := min(contention.requests, 1)
		runtime.SetBlockProfileRate(on * int(10*time.Microsecond))
		runtime.SetMutexProfileFraction(on * 10)
	}
	add(1)
	defer add(-1)
	return retry.Sleep(ctx, d)
}

// ProfilePath is the prefix of the routes of Profiles, where go tool pprof expects them.
const ProfilePath = "/debug/pprof/"

const profileNames = "profile, heap, allocs, goroutine, block, mutex and threadcreate"

// Profiles serves Go's profiles; the caller authenticates the requests. Package net/http/pprof is not
// used, because it registers itself with the default mux of every program that imports Helios, and its
// goroutine dump shows the arguments of calls.
func Profiles(w http.ResponseWriter, r *http.Request) {
	seconds, err := strconv.ParseUint(cmp.Or(r.FormValue("seconds"), "30"), 10, 16)
	d := time.Duration(seconds) * time.Second
	if err != nil || d == 0 || d > MaxDuration {
		http.Error(w, fmt.Sprintf("seconds must be a whole number from 1 to %.0f", MaxDuration.Seconds()), http.StatusBadRequest)
		return
	}
	// A writer without deadlines needs none moved.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(d + time.Minute))
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	var profile []byte
	switch name := strings.TrimPrefix(r.URL.Path, ProfilePath); {
	case name == "":
		profile = []byte("The profiles are " + profileNames + ".\n")
	case name == "profile":
		profile, err = cpuProfile(r.Context(), d)
	case pprof.Lookup(name) == nil:
		http.Error(w, "unknown profile; there are "+profileNames, http.StatusNotFound)
		return
	default:
		profile, err = namedProfile(r.Context(), name, d, cmp.Or(r.FormValue("debug"), "0") != "0")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(profile) // fails only if the client has gone
}

func namedProfile(ctx context.Context, name string, d time.Duration, asText bool) ([]byte, error) {
	if name == "block" || name == "mutex" {
		if err := sampleContention(ctx, d); err != nil {
			return nil, err
		}
	}
	debug := 0
	if asText {
		debug = 1
	}
	var out bytes.Buffer
	err := pprof.Lookup(name).WriteTo(&out, debug)
	return out.Bytes(), err
}
