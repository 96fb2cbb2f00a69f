package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/sql"
)

func product(conn *pgclient.Conn) string {
	if conn.Helios {
		return "Helios"
	}
	return "PostgreSQL"
}

// checkColumns refuses a column of the publisher that the subscriber lacks or defines differently.
func checkColumns(ctx context.Context, publisher, subscriber *pgclient.Conn, tables ...pgclient.Name) error {
	for _, table := range tables {
		source, err := publisher.Describe(ctx, table)
		if err != nil {
			return fmt.Errorf("%s: %w", product(publisher), err)
		}
		target, err := subscriber.Describe(ctx, table)
		if err != nil {
			return fmt.Errorf("%s: %w", product(subscriber), err)
		}
		for _, want := range source.Columns {
			var problem string
			remedy := fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s", table, sql.QuoteIdent(want.Name))
			switch got, ok := target.Column(want.Name); {
			case !ok:
				problem = "is missing"
				remedy, err = publisher.AddColumn(ctx, table, want.Name, want.Name)
			case !sameType(got.Declared, want.Declared):
				problem, remedy = "has type "+got.Declared, remedy+" TYPE "+want.Declared
			case want.NotNull && !got.NotNull:
				problem, remedy = "allows NULL", remedy+" SET NOT NULL"
			case got.NotNull && !want.NotNull:
				problem, remedy = "is NOT NULL", remedy+" DROP NOT NULL"
			default:
				continue
			}
			return cmp.Or(err, fmt.Errorf("column %s of %s %s in %s; run there: %s", sql.QuoteIdent(want.Name), table, problem, product(subscriber), remedy))
		}
	}
	return nil
}

// sameType lets one name lack its schema, because the types of extensions are built into Helios.
func sameType(a, b string) bool {
	return a == b || strings.HasSuffix(a, "."+b) || strings.HasSuffix(b, "."+a)
}

// alteredTables lists PostgreSQL's tables that were renamed, or had a column or one of its enumerated
// labels added or altered, after they joined the publication or the subscription of slot $1.
const alteredTables = `SELECT DISTINCT nspname::text, relname::text FROM (
		SELECT prrelid, age(r.xmin) FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $1
		UNION ALL SELECT srrelid, age(r.xmin) FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = srsubid WHERE subslotname = $1
	) joined (rel, age) JOIN pg_class c ON c.oid = rel JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute a ON attrelid = rel
		JOIN pg_type row_type ON row_type.oid = reltype JOIN pg_type y ON y.oid = atttypid
	WHERE attnum > 0 AND NOT attisdropped AND (age(a.xmin) BETWEEN 0 AND joined.age OR age(row_type.xmin) BETWEEN 0 AND joined.age
		OR EXISTS (SELECT FROM pg_enum e WHERE enumtypid IN (y.oid, y.typelem, y.typbasetype) AND age(e.xmin) BETWEEN 0 AND joined.age)) ORDER BY 1, 2`

// shapes returns a digest of each table of Helios, which the same kinds of changes alter.
func shapes(ctx context.Context, helios *pgclient.Conn) (map[string]string, error) {
	type shape struct{ Schema, Table, Digest string }
	rows, err := pgclient.Rows[shape](ctx, helios, `SELECT nspname::text, relname::text, left(md5(c.oid || ' ' || string_agg(concat_ws(' ', attnum, attname, atttypid, atttypmod,
			(SELECT string_agg(enumlabel::text, ' ' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid IN (y.oid, y.typelem, y.typbasetype))), ' ' ORDER BY attnum)), 16)
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid JOIN pg_type y ON y.oid = atttypid
		WHERE relkind = 'r' AND attnum > 0 AND NOT attisdropped AND `+pgclient.UserSchema+` GROUP BY nspname, relname, c.oid`, true)
	digests := map[string]string{}
	for _, r := range rows {
		digests[pgclient.Name{Schema: r.Schema, Name: r.Table}.String()] = r.Digest
	}
	return digests, err
}

// recordShapes keeps the shapes in the comment of the way back's publication, which is all its state in Helios.
func recordShapes(ctx context.Context, helios *pgclient.Conn, publication string) error {
	digests, err := shapes(ctx, helios)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(digests) // a map of strings
	return helios.Run(ctx, "COMMENT ON PUBLICATION "+sql.QuoteIdent(publication)+" IS "+sql.QuoteLiteral(string(text)))
}

// reshaped returns the tables whose shapes are not the recorded ones; all if none were recorded.
func reshaped(ctx context.Context, helios *pgclient.Conn, publication string, tables []pgclient.Name) ([]pgclient.Name, error) {
	now, err := shapes(ctx, helios)
	text, textErr := pgclient.Value[string](ctx, helios, "SELECT coalesce(obj_description(oid, 'pg_publication'), '') FROM pg_publication WHERE pubname = $1", publication)
	var recorded map[string]string
	_ = json.Unmarshal([]byte(text), &recorded) // an earlier version wrote no comment
	return slices.DeleteFunc(slices.Clone(tables), func(t pgclient.Name) bool { return now[t.String()] == recorded[t.String()] }), cmp.Or(err, textErr)
}

// compareAltered refuses an altered table whose rows differ: the values that ALTER TABLE gives to
// existing rows are not replicated. The caller has waited for the writers to stop.
func (m *Migration) compareAltered(ctx context.Context, publisher, subscriber *pgclient.Conn, slot string, tables []pgclient.Name) error {
	altered, err := pgclient.Rows[pgclient.Name](ctx, m.from, alteredTables, slot)
	if err == nil && publisher.Helios {
		var more []pgclient.Name
		more, err = reshaped(ctx, publisher, slot, tables)
		altered = append(altered, more...)
	}
	if err != nil {
		return err
	}
	for _, table := range tables {
		if !slices.Contains(altered, table) {
			continue
		}
		m.notice(fmt.Sprintf("comparing the rows of %s, whose columns have changed", table))
		source, target, err := applier.TableCopy{From: publisher, To: subscriber, Table: table, Rules: new(schemacopy.Rules)}.Sides(ctx)
		if err != nil {
			return err
		}
		for d, err := range tablediff.Compare(ctx, source, target) {
			return cmp.Or(err, fmt.Errorf("row %s of %s is %s in %s, and the values that ALTER TABLE writes are not replicated: "+
				"correct the rows there or, if the table has a primary key, send them again with UPDATE %[2]s SET column = column in %[5]s; replication goes on",
				d.Key, table, d.Kind, product(subscriber), product(publisher)))
		}
	}
	return nil
}
