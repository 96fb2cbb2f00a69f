package driver

import (
	"context"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/reshard"
)

// rehash waits until the tables of a converted standalone server, which start with all rows in one slot, are spread
// over all slots. Before that, moving slots would not spread their rows. Meanwhile job.Error names the table in
// progress.
func (v *mover) rehash(ctx context.Context, job *reshard.Job) error {
	if v.o.Rehash == nil || len(job.Moves) > 0 {
		return nil
	}
	for status := ""; ; {
		head, _, err := jobDoc(v.o.Store, job.ID).Load(ctx)
		if err != nil {
			return err
		}
		table, err := v.o.Rehash(ctx, &head.Job)
		switch {
		case err != nil:
			return err
		case table == "" && head.Abort:
			return errAborting
		case table == "":
			job.Error = ""
			return nil
		}
		if job.Error = fmt.Sprintf("waiting for table %q to be rehashed (tables left: %d)", table, len(v.o.Catalog().ToRehash())); job.Error != status {
			v.o.Logger.Info("reshard is rehashing a table", "job", job.ID, "table", table)
			if _, err := v.Save(ctx, job); err != nil {
				return err
			}
			status = job.Error
		}
		if err := retry.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}
