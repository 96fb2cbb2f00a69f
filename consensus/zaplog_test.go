package consensus

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func TestRepeatedWarningsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		var up atomic.Bool
		up.Store(true)
		log := zap.New(newLogCore(slog.New(slog.NewTextHandler(&out, nil)), &up))
		for second := range 120 {
			log.With(zap.Int("second", second)).Warn("dropped heartbeat")
			if second == 30 {
				log.Warn("slow disk")
			}
			time.Sleep(time.Second)
		}
		for message, want := range map[string]int{"dropped heartbeat": 2 * repeatsPerMinute, "slow disk": 1} {
			if got := strings.Count(out.String(), message); got != want {
				t.Errorf("%q is logged %d times in two minutes, want %d", message, got, want)
			}
		}
	})
}

func TestNewMemberLogsNoError(t *testing.T) {
	var out strings.Builder
	var up atomic.Bool
	up.Store(true)
	log := zap.New(newLogCore(slog.New(slog.NewTextHandler(&out, nil)), &up))
	log.Error("failed to update storage version", zap.Error(errors.New("cannot detect storage schema version: missing term information")))
	log.Error("failed to update storage version", zap.Error(errors.New("disk full")))
	if got := out.String(); strings.Contains(got, "missing term") || !strings.Contains(got, "disk full") {
		t.Errorf("the log has %q", got)
	}
}
