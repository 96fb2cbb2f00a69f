package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// sequenceSide is the sequences of one database.
type sequenceSide struct {
	*pgclient.Conn
	names   []pgclient.Name
	columns []pgclient.SerialColumn
}

func readSequences(ctx context.Context, conn *pgclient.Conn) (sequenceSide, error) {
	names, err := conn.Sequences(ctx)
	columns, columnsErr := conn.SerialColumns(ctx)
	return sequenceSide{conn, names, columns}, cmp.Or(err, columnsErr)
}

// counterparts returns the target's sequences that stand for one of the source: its namesake, and those
// that fill the same columns.
func counterparts(source, target sequenceSide, name pgclient.Name) (list []pgclient.Name) {
	if slices.Contains(target.names, name) {
		list = append(list, name)
	}
	for _, s := range source.columns {
		if s.Sequence != name {
			continue
		}
		for _, t := range target.columns {
			if t.Table == s.Table && t.Column == s.Column && !slices.Contains(list, t.Sequence) {
				list = append(list, t.Sequence)
			}
		}
	}
	return list
}

// copySequences advances the subscriber's sequences past what the publisher has handed out, once both
// have the same rows in the replicated tables. DDL is not replicated, so the names may differ. It refuses
// a used sequence without a counterpart, unless that fills a table which is not replicated.
func (m *Migration) copySequences(ctx context.Context, publisher, subscriber *pgclient.Conn, tables []pgclient.Name) error {
	source, err := readSequences(ctx, publisher)
	target, targetErr := readSequences(ctx, subscriber)
	if err = cmp.Or(err, targetErr); err != nil {
		return err
	}
	for _, name := range source.names {
		others := counterparts(source, target, name)
		local := slices.ContainsFunc(source.columns, func(c pgclient.SerialColumn) bool { return c.Sequence == name && !slices.Contains(tables, c.Table) })
		if at, err := publisher.Position(ctx, name); err != nil || others == nil && at.Called && !local {
			return cmp.Or(err, fmt.Errorf("sequence %s is missing in %s: create it there, or rename it as in %s; replication goes on", name, product(subscriber), product(publisher)))
		}
		for _, other := range others {
			if err := pgclient.CopySequence(ctx, publisher, name, subscriber, other); err != nil {
				return err
			}
		}
	}
	return m.advancePastRows(ctx, subscriber, source, target, tables)
}

// advancePastRows covers a sequence that the publisher has restarted or dropped. It reads the rows in
// PostgreSQL, and only where an index makes that quick or the column has no sequence left.
func (m *Migration) advancePastRows(ctx context.Context, subscriber *pgclient.Conn, source, target sequenceSide, tables []pgclient.Name) error {
	const indexed = `SELECT count(*) > 0 FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
		WHERE indrelid = to_regclass($1) AND attname = $2 AND indpred IS NULL`
	for _, c := range target.columns {
		if !slices.Contains(tables, c.Table) {
			continue
		}
		table, err := m.from.Describe(ctx, c.Table)
		if err != nil {
			return err
		}
		quick, err := pgclient.Value[bool](ctx, m.from, indexed, c.Table.String(), c.Column)
		_, exists := table.Column(c.Column)
		if err == nil && exists && (quick || !slices.ContainsFunc(source.columns, func(s pgclient.SerialColumn) bool { return s.Table == c.Table && s.Column == c.Column })) {
			_, err = subscriber.AdvancePastRows(ctx, c, m.from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
