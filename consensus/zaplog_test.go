package consensus

import (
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
