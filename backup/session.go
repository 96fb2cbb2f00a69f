package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// patience is how long an operation retries while it makes no progress. It outlasts a failover and a restart.
const patience = 2 * time.Minute

// task is work for one session. It is repeated on a new connection after a transient failure, which may have
// followed its commit.
type task func(context.Context, *pgx.Conn) error

// permanent marks an error that a new connection does not mend, although it may look like one of the network.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// transient reports whether a task may succeed on a new connection. A full disk or memory, a snapshot that is too
// old and an operator's cancellation end the operation.
func transient(err error) bool {
	if _, ok := errors.AsType[permanent](err); ok {
		return false
	}
	return pgclient.Transient(err) && !pgclient.HasCode(err, "53100", "53200", "53400", "57014", "72000")
}

// session is a connection to one database that is replaced when it fails. It is for one goroutine.
type session struct {
	server   *server
	database string    // "" is the URL's
	conn     *pgx.Conn // nil until the next task
}

// open returns a connected session. It does not retry, so that a wrong URL is reported at once.
func (s *server) open(ctx context.Context) (*session, error) {
	conn, err := s.connect(ctx, "")
	return &session{server: s, conn: conn}, err
}

func (c *session) close() {
	if c.conn != nil {
		disconnect(c.conn)
		c.conn = nil
	}
}

// do runs a task, and retries it through failovers and restarts.
func (c *session) do(ctx context.Context, t task) (err error) {
	var failed time.Time // first
	for backoff := retry.NewBackoff(50*time.Millisecond, 2*time.Second); ; {
		if err = nil; c.conn == nil {
			c.conn, err = c.server.connect(ctx, c.database)
		}
		if err == nil {
			err = t(ctx, c.conn)
		}
		if err == nil || ctx.Err() != nil || !transient(err) {
			return err
		}
		if c.close(); failed.IsZero() {
			failed = time.Now()
			c.server.noticeInterruption(err)
		}
		if min(time.Since(failed), c.server.stalled()) > patience {
			return permanent{fmt.Errorf("no progress for two minutes: %w", err)}
		}
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// producer passes tasks to run, one at a time, and stops at its first error. Tasks are made on demand, because
// their number grows with the data.
type producer func(ctx context.Context, run func(task) error) error

func taskList(tasks []task) producer {
	return func(_ context.Context, run func(task) error) error {
		for _, t := range tasks {
			if err := run(t); err != nil {
				return err
			}
		}
		return nil
	}
}

// parallel runs tasks on up to workers new sessions, until one fails.
func (s *server) parallel(ctx context.Context, database string, produce producer) error {
	queue := make(chan task)
	g, ctx := errgroup.WithContext(ctx)
	for range workers {
		g.Go(func() error {
			c := session{server: s, database: database}
			defer c.close()
			for t := range queue {
				if err := c.do(ctx, t); err != nil {
					return err
				}
			}
			return nil
		})
	}
	g.Go(func() error {
		defer close(queue)
		return produce(ctx, func(t task) error {
			select {
			case queue <- t:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
	return g.Wait()
}
