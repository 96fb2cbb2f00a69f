package diagnostics

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Files are the diagnostics of one process, by file name.
type Files map[string][]byte

// errorFile says what could not be collected.
const errorFile = "errors.txt"

func (f Files) noteError(what string, err error) {
	f[errorFile] = fmt.Appendf(f[errorFile], "%s: %s\n", what, ErrorText(err))
}

// Process is the running process as its diagnostics describe it.
type Process struct {
	Version string
	Logger  *slog.Logger // its recent lines are included if its handler comes from KeepRecent

	routes atomic.Pointer[http.Handler]
}

// SetRoutes supplies the handler of /health and /metrics, which exists later than the ports that serve p.
func (p *Process) SetRoutes(h http.Handler) { p.routes.Store(&h) }

// routeTimeout bounds the metrics of a router, which asks shards that may be down.
const routeTimeout = 5 * time.Second

// Collect returns the files of the process, with a CPU profile over the given duration unless that is 0.
// What it cannot collect is named in a file of errors.
func (p *Process) Collect(ctx context.Context, cpu time.Duration) Files {
	files := Files{
		"version.txt":  fmt.Appendf(nil, "helios %s\n%s %s/%s\n%d processors\n", p.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.GOMAXPROCS(0)),
		"settings.txt": settings(os.Args[1:], os.Environ()),
	}
	if cpu > 0 {
		if profile, err := cpuProfile(ctx, cpu); err != nil {
			files.noteError("CPU profile", err)
		} else {
			files["cpu.pprof"] = profile
		}
	}
	for _, name := range []string{"heap", "goroutine"} {
		var profile bytes.Buffer
		if err := pprof.Lookup(name).WriteTo(&profile, 0); err != nil {
			files.noteError(name+" profile", err)
		}
		files[name+".pprof"] = profile.Bytes()
	}
	if routes := p.routes.Load(); routes != nil {
		for name, path := range map[string]string{"health.json": "/health", "metrics.txt": "/metrics"} {
			if body, ok := get(ctx, *routes, path); ok {
				files[name] = body
			}
		}
	}
	if h, ok := p.Logger.Handler().(keepingHandler); ok {
		files["log.txt"] = []byte(h.recent.String())
	}
	return files
}

// get asks a handler as a client on this machine would.
func get(ctx context.Context, routes http.Handler, path string) (body []byte, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, routeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, false
	}
	request.RemoteAddr = "127.0.0.1:0"
	answer := response{status: http.StatusOK}
	routes.ServeHTTP(&answer, request)
	return answer.Bytes(), answer.status == http.StatusOK
}

// response is an http.ResponseWriter in memory.
type response struct {
	bytes.Buffer
	status int
}

func (*response) Header() http.Header      { return http.Header{} }
func (r *response) WriteHeader(status int) { r.status = status }

var (
	ownVariable = regexp.MustCompile(`^(HELIOS_|HA_|GO(GC|MAXPROCS|MEMLIMIT)=)`)
	secretName  = regexp.MustCompile(`(?i)password|secret|token|key|url`)
)

// settings lists the command line and the environment variables that configure Helios. No flag of a server
// takes a secret, only the path of its file; a variable may hold one.
func settings(args, environment []string) []byte {
	out := fmt.Appendf(nil, "helios %s\n", strings.Join(args, " "))
	for _, variable := range slices.Sorted(slices.Values(environment)) {
		if !ownVariable.MatchString(variable) {
			continue
		}
		name, value, _ := strings.Cut(variable, "=")
		if secretName.MatchString(name) && !strings.HasSuffix(name, "_FILE") || secretName.MatchString(value) && strings.Contains(value, "=") || strings.Contains(value, "@") {
			value = removed
		}
		out = fmt.Appendf(out, "%s=%s\n", name, value)
	}
	return out
}
