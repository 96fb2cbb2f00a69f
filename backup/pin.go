package backup

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/base/retry"
)

const (
	pinRenewal = 10 * time.Second
	pinRelease = 5 * time.Second // a pin that cannot be dropped expires
)

// snapshotPin is the temporary pin at which a snapshot is read. The backup renews it, so it outlives a lost
// connection, and expires a few minutes after a killed backup.
//
// Goroutines: one renews the pin; release waits for it.
type snapshotPin struct {
	name string
	at   Point

	stop    context.CancelFunc
	renewer sync.WaitGroup
}

// pinPresent creates a pin. The caller keeps c open until it has released the pin.
func pinPresent(ctx context.Context, c *session) (*snapshotPin, error) {
	p := &snapshotPin{}
	err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		p.name = "backup_snapshot_" + randomID(8)
		if err := conn.QueryRow(ctx, "SELECT helios.create_pin($1, 'point', true)", p.name).Scan(&p.at); err != nil {
			return err
		}
		return p.renew(ctx, conn)
	})
	if err != nil {
		return p, err
	}
	ctx, p.stop = context.WithCancel(ctx)
	p.renewer.Go(func() {
		own := session{server: c.server}
		defer own.close()
		for retry.Sleep(ctx, pinRenewal) == nil {
			own.do(ctx, p.renew) //nolint:errcheck // the readers report a pin that has expired
		}
	})
	return p, nil
}

func (p *snapshotPin) renew(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "SELECT helios.renew_pin($1)", p.name)
	return err
}

func (p *snapshotPin) release(ctx context.Context, c *session) {
	p.stop()
	p.renewer.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pinRelease)
	defer cancel()
	c.close()                                                   // it may have been idle through a restart
	c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { //nolint:errcheck // it expires
		_, err := conn.Exec(ctx, "SELECT helios.drop_pin($1)", p.name)
		return err
	})
}
