package consensus

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap/zapcore"
)

// slogCore hands the warnings and errors of the embedded store to a
// slog.Logger; its chatter at info level is dropped, and what it says while it
// starts or stops is for those who debug it: a member that does not come up is
// an error of its own. What ends the member is always logged as an error.
type slogCore struct {
	log    *slog.Logger
	fields []zapcore.Field
	up     *atomic.Bool // between start and stop
}

// repeatsPerMinute bounds how often one message is logged. While a member is down, the leader warns of each
// heartbeat that it drops.
const repeatsPerMinute = 5

// noTermYet ends the error with which a new member fails to record its storage version. It tries again by itself.
const noTermYet = "missing term information"

// newLogCore returns a slogCore that drops a message's repeats beyond repeatsPerMinute, whatever their fields.
func newLogCore(log *slog.Logger, up *atomic.Bool) zapcore.Core {
	return zapcore.NewSamplerWithOptions(&slogCore{log: log, up: up}, time.Minute, repeatsPerMinute, 0)
}

func (c *slogCore) Enabled(level zapcore.Level) bool { return level >= zapcore.WarnLevel }

func (c *slogCore) With(fields []zapcore.Field) zapcore.Core {
	return &slogCore{log: c.log, fields: append(c.fields[:len(c.fields):len(c.fields)], fields...), up: c.up}
}

func (c *slogCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

func (c *slogCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	encoder := zapcore.NewMapObjectEncoder()
	var attrs []any
	for _, field := range append(c.fields[:len(c.fields):len(c.fields)], fields...) {
		field.AddTo(encoder)
		attrs = append(attrs, slog.Any(field.Key, encoder.Fields[field.Key]))
	}
	level := slog.LevelWarn
	if entry.Level >= zapcore.ErrorLevel {
		level = slog.LevelError
	}
	cause, _ := encoder.Fields["error"].(string)
	if (!c.up.Load() || strings.HasSuffix(cause, noTermYet)) && entry.Level < zapcore.DPanicLevel {
		level = slog.LevelDebug
	}
	c.log.Log(context.Background(), level, "control store: "+entry.Message, attrs...)
	return nil
}

func (c *slogCore) Sync() error { return nil }
