package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/heliosdb/helios/types"
)

func newProcess(out io.Writer) *Process {
	return &Process{Version: "1.2.3", Logger: slog.New(KeepRecent(slog.NewTextHandler(out, nil))).With("node", "s1a")}
}

func TestLogHoldsNoValues(t *testing.T) {
	var full strings.Builder
	p := newProcess(&full)
	p.Logger.Info("slow statement", "duration_ms", 12.5, "statement", "UPDATE t SET a = 'MARK', b = 4711 /* MARK */ WHERE c = $x$MARK$x$")
	p.Logger.Warn("apply failed", "err", fmt.Errorf("row MARK: %w", types.Errorf("P0001", "MARK")))
	p.Logger.Warn("no connection", "err", types.Errorf("08006", "connection to s2a lost at key (MARK) 'MARK'"))
	p.Logger.Warn(`key "MA"RK" is damaged`, "detail", "MARK", "key", []byte("MARK"), "shard", 2)
	p.Logger.Warn("dial", "err", errors.New("postgres://u:MARK@host refused key 4d41524b4d41524b"))
	kept := string(p.Collect(t.Context(), 0)["log.txt"])
	for _, value := range []string{"MA", "RK", "4711", "4d41"} {
		if strings.Contains(kept, value) || !strings.Contains(full.String(), value) {
			t.Errorf("%s must be in the process's log, and not in\n%s", value, kept)
		}
	}
	for _, want := range []string{"level=WARN", "node=s1a", "duration_ms=12.5", "UPDATE t SET a = ?, b = ?", "SQLSTATE P0001", "connection to s2a lost", "shard=2"} {
		if !strings.Contains(kept, want) {
			t.Errorf("%s is missing from\n%s", want, kept)
		}
	}
}

func TestLogKeepsTheLastLines(t *testing.T) {
	p := newProcess(io.Discard)
	for i := range linesKept + 5 {
		p.Logger.Info("line", "n", i)
	}
	lines := strings.Split(strings.TrimSpace(string(p.Collect(t.Context(), 0)["log.txt"])), "\n")
	if len(lines) != linesKept || !strings.HasSuffix(lines[0], "n=5") || !strings.HasSuffix(lines[linesKept-1], fmt.Sprint("n=", linesKept+4)) {
		t.Errorf("%d lines from %s to %s", len(lines), lines[0], lines[len(lines)-1])
	}
}

func TestSettingsHoldNoSecrets(t *testing.T) {
	got := string(settings([]string{"server", "--shard", "2"}, []string{
		"HELIOS_PASSWORD=MARK", "HELIOS_CLUSTER_SECRET=MARK", "HELIOS_URL=MARK", "HELIOS_SOURCE=host=h password=MARK", "HELIOS_TARGET=postgres://u:MARK@h",
		"AWS_SECRET_ACCESS_KEY=MARK", "HELIOS_PASSWORD_FILE=/etc/helios/password", "HA_FAILOVER=auto",
	}))
	if strings.Contains(got, "MARK") || !strings.HasPrefix(got, "helios server --shard 2\nHA_FAILOVER=auto\n") || !strings.Contains(got, "=/etc/helios/password") {
		t.Error(got)
	}
}

func TestGather(t *testing.T) {
	p := newProcess(io.Discard)
	routes := http.NewServeMux()
	routes.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "up 1") })
	p.SetRoutes(routes)
	server := grpc.NewServer()
	Register(server, p)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(l) //nolint:errcheck // Stop ends it
	defer server.Stop()
	all := Gather(t.Context(), map[string]Collector{
		"up":   Remote(l.Addr().String(), []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}),
		"down": func(context.Context, time.Duration) (Files, error) { return nil, errors.New("refused") },
	}, 10*time.Millisecond)
	want := []string{"cpu.pprof", "goroutine.pprof", "heap.pprof", "log.txt", "metrics.txt", "settings.txt", "version.txt"}
	if got := slices.Sorted(maps.Keys(all["up"])); !slices.Equal(got, want) || string(all["up"]["metrics.txt"]) != "up 1" {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := string(all["down"][errorFile]); !strings.Contains(got, "refused") {
		t.Errorf("a silent process has %q", got)
	}
}

func TestProfiles(t *testing.T) {
	const gzip = "\x1f\x8b"
	for path, want := range map[string]string{
		"heap": "200 " + gzip, "mutex?seconds=1": "200 " + gzip, "goroutine?debug=2": "200 goroutine profile: total",
		"cmdline": "404 unknown profile", "profile?seconds=301": "400 seconds must be", "profile?seconds=x": "400 seconds must be",
	} {
		w := httptest.NewRecorder()
		Profiles(w, httptest.NewRequest(http.MethodGet, ProfilePath+path, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %.40q, want %q", path, got, want)
		}
	}
}
