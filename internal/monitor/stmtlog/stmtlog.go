// Package stmtlog writes the log lines that log_statement, log_min_duration_statement and
// log_lock_waits ask for. It removes passwords, and never receives parameter values.
package stmtlog

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/sql"
)

// maxBytes bounds the statement text of one log line.
const maxBytes = 64 << 10

// Level is a value of log_statement. Each level includes the lower ones.
type Level uint8

// The values of log_statement.
const (
	None Level = iota
	DDL
	Mod
	All
)

// ParseLevel converts a valid value of log_statement.
func ParseLevel(value string) Level {
	return Level(max(0, slices.Index([]string{"none", "ddl", "mod", "all"}, value)))
}

// LevelOf returns the lowest level at which PostgreSQL logs a statement. The caller resolves
// EXECUTE to the prepared statement.
func LevelOf(stmt sql.Statement) Level {
	switch x := stmt.(type) {
	case *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge, *sql.Truncate:
		return Mod
	case *sql.Copy:
		if x.From {
			return Mod
		}
	case *sql.Prepare:
		return LevelOf(x.Statement)
	case *sql.Explain:
		if slices.ContainsFunc(x.Options, func(o sql.Option) bool { return o.Name == "analyze" }) {
			return LevelOf(x.Statement)
		}
	case *sql.Select, *sql.Transaction, *sql.Set, *sql.Show, *sql.Execute, *sql.Deallocate, *sql.DeclareCursor,
		*sql.Fetch, *sql.CloseCursor, *sql.Call, *sql.Discard, *sql.Listen, *sql.Notify, *sql.Unlisten, *sql.LockTable, *sql.Analyze,
		*sql.Checkpoint, *sql.Reindex, *sql.Unsupported:
	default:
		return DDL
	}
	return All
}

// Source identifies the session that a line is about.
type Source struct {
	PID            uint32
	User, Database string
}

// Log writes to a process's logger. The zero Log discards its lines.
type Log struct{ Logger *slog.Logger }

// Statement logs a statement that is about to run.
func (l Log) Statement(from Source, text string) { l.write("statement", from, text) }

// Duration logs a statement that has ended; sqlstate is "" if it succeeded.
func (l Log) Duration(from Source, text string, elapsed time.Duration, shards int, trace stmttrace.Summary, sqlstate string) {
	attrs := []slog.Attr{slog.Float64("duration_ms", millis(elapsed))}
	if trace.RoundTrips > 0 {
		times := make([]string, len(trace.Shards))
		for i, s := range trace.Shards {
			times[i] = fmt.Sprint(s.ID, ":", millis(s.Time))
		}
		attrs = append(attrs, slog.Int("round_trips", trace.RoundTrips), slog.String("shard_ms", strings.Join(times, ",")))
	}
	attrs = append(attrs, slog.Float64("lock_wait_ms", millis(trace.LockWait)), slog.Float64("commit_ms", millis(trace.Commit)), slog.Int("shards", shards))
	if sqlstate != "" {
		attrs = append(attrs, slog.String("sqlstate", sqlstate))
	}
	l.write("slow statement", from, text, attrs...)
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// LockWait logs a statement that still waits for a lock, which the processes in holders have.
func (l Log) LockWait(from Source, text, lock string, waited time.Duration, holders []uint32) {
	l.write("still waiting for a lock", from, text,
		slog.String("lock", lock), slog.Int64("waited_ms", waited.Milliseconds()), slog.Any("blocked_by", holders))
}

// write bypasses the logger's level, because a setting has asked for the line.
func (l Log) write(message string, from Source, text string, attrs ...slog.Attr) {
	if l.Logger == nil {
		return
	}
	r := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	r.AddAttrs(slog.Uint64("pid", uint64(from.PID)), slog.String("user", from.User), slog.String("database", from.Database))
	r.AddAttrs(attrs...)
	r.AddAttrs(slog.String("statement", sqltext.Truncate(sqltext.Redact(text), maxBytes)))
	_ = l.Logger.Handler().Handle(context.Background(), r) // a log that fails must not fail the statement
}
