package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

// ledger is a role's progress table, which has a row for each batch that has committed. Each role has
// its own, so that it needs no grant and runs no other role's triggers. docs/import.md lists the columns.
type ledger struct {
	name   tableName
	target int64 // the OID of the table that is loaded
	update bool  // this run has --on-conflict update
}

const ledgerColumns = `(target bigint, file text, first_record bigint, records bigint NOT NULL, loaded bigint NOT NULL,
	checksum bigint NOT NULL, is_last boolean NOT NULL, stamp text NOT NULL, PRIMARY KEY (target, file, first_record))`

// openLedger finds or creates the progress table, and sets what is done of each source.
func openLedger(ctx context.Context, c *pgclient.Conn, t *table, sources []*source, o *Options) (*ledger, error) {
	name, err := ensureLedger(ctx, c, t.name.schema)
	if err != nil {
		return nil, err
	}
	l := &ledger{name, t.oid, o.OnConflict == update}
	if t.readable { // no row of an empty table can be loaded twice
		err := c.Run(ctx, fmt.Sprintf("DELETE FROM %s WHERE target = $1::int8 AND NOT EXISTS (SELECT FROM %s)", name, t.name), t.oid)
		if err != nil {
			return nil, err
		}
	}
	for _, s := range sources {
		if o.Restart {
			err = c.Run(ctx, fmt.Sprintf("DELETE FROM %s WHERE target = $1::int8 AND file = $2::text", name), t.oid, s.file.Location)
		} else {
			err = l.read(ctx, c, s)
		}
		if err != nil {
			return nil, err
		}
	}
	return l, nil
}

func ensureLedger(ctx context.Context, c *pgclient.Conn, schema string) (name tableName, err error) {
	role, err := pgclient.Value[string](ctx, c, "SELECT current_user::text")
	if err != nil {
		return name, err
	}
	name.name = types.TruncateName("helios_import_" + role)
	schemas, err := pgclient.Values[string](ctx, c, `SELECT nspname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		WHERE relname::text = $1::text AND relkind::text = 'r' AND pg_catalog.pg_get_userbyid(relowner) = current_user ORDER BY c.oid`, name.name)
	if err != nil {
		return name, err
	} else if len(schemas) > 0 {
		return tableName{schemas[0], name.name}, nil
	}
	schemas, err = pgclient.Values[string](ctx, c, `SELECT nspname::text FROM pg_catalog.pg_namespace
		WHERE (nspname::text = $1::text OR nspname = current_schema) AND pg_catalog.has_schema_privilege(oid, 'CREATE'::text) ORDER BY nspname::text <> $1::text`, schema)
	if err != nil {
		return name, err
	} else if len(schemas) == 0 {
		return name, fmt.Errorf("role %s cannot create the table that records an import's progress: grant it CREATE on schema %s or on a schema of its own, or pass --no-resume", role, schema)
	}
	name.schema = schemas[0]
	return name, c.Run(ctx, fmt.Sprintf("CREATE TABLE %s %s", name, ledgerColumns))
}

// stamp changes whenever one of the source's files is written. In the progress table, a # and the
// number of the source's first record follow it if rows are numbered.
func (s *source) stamp() (text string) {
	for _, f := range s.files() {
		text += fmt.Sprintf("%d@%d ", f.Size, f.Modified.UnixNano())
	}
	return text
}

// updateMark precedes the stamp of a batch that was loaded with --on-conflict update.
const updateMark = "update "

// read sets what earlier runs have done of a source. It refuses to resume an update from runs that were none and
// have left rows out, because the update would then skip those rows too.
func (l *ledger) read(ctx context.Context, c *pgclient.Conn, s *source) error {
	type entry struct {
		First, Count, Loaded, Checksum int64
		Last                           bool
		Stamp                          string
	}
	entries, err := pgclient.Rows[entry](ctx, c, fmt.Sprintf(`SELECT first_record, records, loaded, checksum, is_last, stamp FROM %s
		WHERE target = $1::int8 AND file = $2::text`, l.name), l.target, s.file.Location)
	s.done = map[int64]receipt{}
	for _, e := range entries {
		stamp, updated := strings.CutPrefix(e.Stamp, updateMark)
		if l.update && !updated && e.Loaded < e.Count {
			return fmt.Errorf("an earlier import of %s has skipped or rejected rows without updating them: pass --restart", s.file.Name)
		}
		stamp, number, _ := strings.Cut(stamp, "#")
		s.done[e.First], s.touched = receipt{e.First, e.Count, e.Checksum, e.Last}, s.touched || stamp != s.stamp()
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			s.earlierNumber = n
		}
	}
	return err
}

// complete returns the number of a source's records, if earlier runs have handled all of them.
func (s *source) complete() (records int64, ok bool) {
	for r, found := s.done[0]; found && !s.touched; r, found = s.done[records] {
		if records += r.Count; r.Last {
			return records, true
		}
	}
	return 0, false
}

// verify reads a source as far as earlier runs have loaded it, and compares those batches.
func (s *source) verify(ctx context.Context, o *Options) error {
	r, err := s.open(ctx, o, 0)
	if err != nil {
		return err
	}
	defer r.close()
	c := newCutter(r, s, o)
	for left := len(s.done); left > 0; {
		b, err := c.cut()
		if err == io.EOF {
			return s.errChanged()
		} else if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if earlier, ok := s.done[b.First]; ok {
			if left--; !earlier.covers(b.receipt) {
				return s.errChanged()
			}
		}
	}
	return nil
}

func (r receipt) covers(other receipt) bool {
	return r.Count == other.Count && r.Checksum == other.Checksum
}

func (s *source) errChanged() error {
	return fmt.Errorf("%s has changed, or is read with other options, since rows were imported from it: restore it to resume, or pass --restart, with --on-conflict or after deleting those rows", s.file.Name)
}

// claim records a batch in the open transaction, and reports false if another has recorded it. It waits
// for a transaction that has claimed the batch and has not ended.
func (l *ledger) claim(ctx context.Context, c *pgclient.Conn, b *batch) (bool, error) {
	stamp := b.source.stamp()
	if l.update {
		stamp = updateMark + stamp
	}
	if b.source.firstNumber >= 0 {
		stamp += fmt.Sprint("#", b.source.firstNumber)
	}
	tag, err := c.Exec(ctx, fmt.Sprintf("INSERT INTO %s VALUES ($1, $2, $3, $4, $4, $5, $6, $7) ON CONFLICT DO NOTHING", l.name),
		l.target, b.source.file.Location, b.First, b.Count, b.Checksum, b.Last, stamp)
	if err != nil || tag.RowsAffected() == 1 {
		return err == nil, err
	}
	var earlier receipt
	err = c.QueryRow(ctx, fmt.Sprintf("SELECT records, checksum FROM %s WHERE %s", l.name, ledgerKey), l.target, b.source.file.Location, b.First).
		Scan(&earlier.Count, &earlier.Checksum)
	if errors.Is(err, pgx.ErrNoRows) || err == nil && !earlier.covers(b.receipt) {
		err = b.source.errChanged()
	}
	return false, err
}

const ledgerKey = "target = $1::int8 AND file = $2::text AND first_record = $3::int8"

// setLoaded corrects the number of rows that a claimed batch has added to the table.
func (l *ledger) setLoaded(ctx context.Context, c *pgclient.Conn, b *batch, rows int64) error {
	return c.Run(ctx, fmt.Sprintf("UPDATE %s SET loaded = $4 WHERE %s", l.name, ledgerKey), l.target, b.source.file.Location, b.First, rows)
}
