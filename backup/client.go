package backup

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// server opens superuser sessions at one URL, and reports for the operation that uses them.
type server struct {
	config *pgx.ConnConfig
	*reporter
}

func newServer(url, application string, r Reporter) (*server, error) {
	config, err := pgclient.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = 10 * time.Second
	}
	// These override what ALTER ROLE and ALTER DATABASE have set for other work. The search path
	// keeps other roles' functions out of the session's queries.
	for name, value := range map[string]string{
		"application_name": application, "statement_timeout": "0", "idle_in_transaction_session_timeout": "0",
		"client_encoding": "UTF8", "default_transaction_isolation": "read committed", "default_transaction_read_only": "off",
		"search_path": "pg_catalog", "standard_conforming_strings": "on",
	} {
		config.RuntimeParams[name] = value
	}
	s := &server{config, &reporter{to: r}}
	if application == catalogcopy.LoaderName {
		config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
			return conn.Exec(ctx, pgclient.RunAsOwners).Close()
		}
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
			if n.Severity == "WARNING" {
				s.notice("%s", n.Message)
			}
		}
	}
	return s, nil
}

// connect opens a session in a database; "" is the URL's.
func (s *server) connect(ctx context.Context, database string) (*pgx.Conn, error) {
	config := s.config.Copy()
	if database != "" {
		config.Database = database
	}
	return pgx.ConnectConfig(ctx, config)
}

// mayBackUp refuses a deduplicating backup if the server has that feature disabled.
func (s *server) mayBackUp(ctx context.Context, full bool) error {
	if full {
		return nil
	}
	conn, err := s.connect(ctx, "")
	if err != nil {
		return err
	}
	defer disconnect(conn)
	var text string
	if err := conn.QueryRow(ctx, feature.Query).Scan(&text); err != nil {
		return err
	}
	enabled, err := feature.Parse(text)
	return cmp.Or(err, enabled.Require(feature.Dedup, "a backup without --full"))
}

func disconnect(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn.Close(ctx) //nolint:errcheck // the work is done, or has failed with a better error
}

// reporter serializes the calls of a Reporter, and keeps the count of the current phase.
type reporter struct {
	to Reporter
	mu struct {
		sync.Mutex
		Progress
		advanced    time.Time // when the count last changed
		interrupted time.Time // when noticeInterruption last reported
	}
}

func (r *reporter) notice(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.to.Notice != nil {
		r.to.Notice(strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")) // pgx's errors span lines
	}
}

func (r *reporter) begin(phase string, total int64) {
	r.mu.Lock()
	r.mu.Progress = Progress{Phase: phase, Total: total}
	r.mu.Unlock()
	r.advance(0, 0)
}

func (r *reporter) advance(steps, rows int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.advanced = time.Now()
	r.mu.Done += steps
	r.mu.Rows += rows
	if r.to.Progress != nil {
		r.to.Progress(r.mu.Progress)
	}
}

// stalled returns how long the operation has made no progress.
func (r *reporter) stalled() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.mu.advanced)
}

// noticeInterruption reports a failure that is retried, but only once for all sessions that share it.
func (r *reporter) noticeInterruption(err error) {
	r.mu.Lock()
	shared := time.Since(r.mu.interrupted) < 10*time.Second
	if !shared {
		r.mu.interrupted = time.Now()
	}
	r.mu.Unlock()
	if !shared {
		r.notice("the work is interrupted, and will be retried: %v", err)
	}
}
