package diagnostics

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/types"
)

const (
	linesKept = 2000
	lineBytes = 4 << 10
	removed   = "<removed>"
)

// recentLines is a ring of the last lines that were written to it.
type recentLines struct {
	mu struct {
		sync.Mutex
		lines []string
		next  int
	}
}

// Write takes one line.
func (r *recentLines) Write(line []byte) (int, error) {
	text := sqltext.Truncate(string(bytes.TrimSuffix(line, []byte("\n"))), lineBytes) + "\n"
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.lines) < linesKept {
		r.mu.lines = append(r.mu.lines, text)
	} else {
		r.mu.lines[r.mu.next], r.mu.next = text, (r.mu.next+1)%linesKept
	}
	return len(line), nil
}

func (r *recentLines) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(slices.Concat(r.mu.lines[r.mu.next:], r.mu.lines[:r.mu.next]), "")
}

// keepingHandler passes records on, and keeps a filtered copy of each.
type keepingHandler struct {
	next, filtered slog.Handler
	recent         *recentLines
}

// KeepRecent returns a handler that writes to next, and keeps the last lines for a Process with that logger.
func KeepRecent(next slog.Handler) slog.Handler {
	recent := new(recentLines)
	return keepingHandler{next, slog.NewTextHandler(recent, &slog.HandlerOptions{ReplaceAttr: filter}), recent}
}

func (h keepingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

func (h keepingHandler) Handle(ctx context.Context, r slog.Record) error {
	return errors.Join(h.next.Handle(ctx, r), h.filtered.Handle(ctx, r))
}

func (h keepingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return keepingHandler{h.next.WithAttrs(attrs), h.filtered.WithAttrs(attrs), h.recent}
}

func (h keepingHandler) WithGroup(name string) slog.Handler {
	return keepingHandler{h.next.WithGroup(name), h.filtered.WithGroup(name), h.recent}
}

// safeKeys are the attributes whose text names a process, an object of the schema or a state. The text
// of any other attribute is removed, so a new log line is safe until its key is added here.
var safeKeys = []string{
	slog.LevelKey, "address", "blocked_by", "client", "database", "dir", "index", "job", "lock", "lsn", "move", "native", "node", "observer",
	"observers", "peer", "primary", "role", "router", "shard", "shard_ms", "sqlstate", "standby", "state", "step", "table", "term", "user", "version",
}

// filter is the slog.HandlerOptions.ReplaceAttr of the kept lines.
func filter(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a // a count, a duration or a time
	}
	if err, ok := a.Value.Any().(error); ok {
		return slog.String(a.Key, ErrorText(err))
	}
	switch {
	case a.Key == slog.MessageKey: // libraries format their messages
		return slog.String(a.Key, mask(a.Value.String()))
	case a.Key == "statement":
		return slog.String(a.Key, sqltext.WithoutConstants(a.Value.String()))
	case slices.Contains(safeKeys, a.Key):
		return a
	}
	return slog.String(a.Key, removed)
}

// ErrorText describes an error without the values that its message may quote. Of a SQL error that may be
// about data, or that a user's function may have raised, only the SQLSTATE remains. Connection failures,
// full disks and the like keep their words.
func ErrorText(err error) string {
	code := ""
	if e, ok := errors.AsType[*types.Error](err); ok {
		code = e.Code
	} else if e, ok := errors.AsType[sqlError](err); ok {
		code = e.SQLState()
	}
	switch {
	case code == "":
		return mask(err.Error())
	case slices.Contains([]string{"08", "53", "57", "58"}, code[:min(2, len(code))]):
		return fmt.Sprintf("%s [%s]", mask(err.Error()), code)
	}
	return "SQLSTATE " + code
}

// sqlError is an error of a PostgreSQL driver.
type sqlError interface {
	error
	SQLState() string
}

// quotedData matches from the first to the last quote or bracket of a text, since a value may itself
// contain them, and also keys in hexadecimal and the credentials of a URL.
var quotedData = regexp.MustCompile(`(?s)["'(\[{].*["')\]}]|["'(\[{].*|(?:\\x|0x)?[0-9a-fA-F]{16,}|://[^\s/]*@`)

func mask(text string) string { return quotedData.ReplaceAllLiteralString(text, removed) }
