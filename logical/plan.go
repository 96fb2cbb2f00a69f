package logical

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
)

// plan is a pipeline's filter and mapping, checked against both databases.
type plan struct {
	*link
	major    int // the source's version of PostgreSQL
	rules    schemacopy.Rules
	tables   []*pgclient.Table // of the source
	existing []pgclient.Name   // those that the destination has
}

// plan changes nothing on either side.
func (l *link) plan(ctx context.Context) (p *plan, err error) {
	p = &plan{link: l, major: pgclient.Major(l.from.PgConn())}
	p.rules.Tables, err = l.Tables.resolve()
	names := p.rules.Tables
	if err == nil && names == nil {
		names, err = l.from.Tables(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		t, err := l.from.Describe(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("source: %w", err)
		}
		p.tables = append(p.tables, t)
	}
	for _, e := range l.Columns.entries {
		if err := e.resolve(&p.rules, p.tables); err != nil {
			return nil, err
		}
	}
	p.rules.Columns = append(p.rules.Columns, l.Columns.general()...)
	for _, t := range p.tables {
		if err := p.checkTarget(ctx, t); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *plan) checkTarget(ctx context.Context, t *pgclient.Table) error {
	_, columns := p.rules.Map(t.Name, t.Stored())
	if len(slices.Compact(slices.Sorted(slices.Values(columns)))) < len(columns) {
		return fmt.Errorf("the mapping gives two columns of %s the same name", t)
	}
	if columns == nil && t.Stored() != nil {
		return fmt.Errorf("the mapping excludes every column of %s", t)
	}
	target, err := p.to.Describe(ctx, t.Name)
	if errors.Is(err, pgclient.ErrNoTable) {
		return nil
	} else if err != nil {
		return err
	}
	p.existing = append(p.existing, t.Name)
	for _, name := range columns {
		if _, ok := target.Column(name); !ok {
			return fmt.Errorf("table %s of the destination has no column %s", t, sql.QuoteIdent(name))
		}
	}
	if err := schemacopy.CheckRowSecurity(ctx, p.from, p.to, t.Name); err != nil {
		return err
	}
	filled, err := p.to.HasRows(ctx, t.Name)
	if filled && !p.Overwrite {
		return fmt.Errorf("table %s: %w", t, ErrNotEmpty)
	}
	return err
}

// schema returns the definitions that the destination lacks, as of a snapshot of the source.
func (p *plan) schema(ctx context.Context, snapshot string) ([]schemacopy.Statement, error) {
	if len(p.existing) == len(p.tables) && p.tables != nil {
		return nil, nil
	}
	trust, err := schemacopy.ReadTrust(ctx, p.source, p.TrustSourceRoles)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	return p.rules.Dump(ctx, p.source, trust, snapshot, p.existing, p.to.Helios)
}

func (p *plan) names() (names []pgclient.Name) {
	for _, t := range p.tables {
		names = append(names, t.Name)
	}
	return names
}

// publication returns the statement that publishes the tables. It refuses tables whose UPDATE and
// DELETE would then fail at the source.
func (p *plan) publication(name string) (string, error) {
	var generated string
	if !p.from.Helios {
		var err error
		if generated, err = pgclient.GeneratedOption(p.major, p.tables...); err != nil {
			return "", err
		}
	}
	var members []string
	for _, t := range p.tables {
		sent := t.Stored()
		for _, c := range t.Columns { // an excluded one must not be sent under the option
			if generated != "" && c.Generated && (slices.Contains(t.Identity, c.Name) || p.rules.Column(t.Name, c.Name) == "") {
				sent = append(sent, c.Name)
			}
		}
		columns, _ := p.rules.Map(t.Name, sent)
		switch partial := len(columns) < len(sent); {
		case t.Unlogged:
			return "", fmt.Errorf("table %s is unlogged, so the source does not publish its changes", t)
		case len(t.Identity) == 0 && !t.FullIdentity:
			return "", fmt.Errorf("table %s has no replica identity: add a primary key, or run ALTER TABLE %[1]s REPLICA IDENTITY FULL", t)
		case partial && t.FullIdentity && !p.from.Helios:
			return "", fmt.Errorf("cannot exclude a column of %s: under REPLICA IDENTITY FULL every column is a key column", t)
		case partial:
			members = append(members, t.Only()+" ("+pgclient.List(columns)+")")
		default:
			members = append(members, t.Only())
		}
	}
	text := "CREATE PUBLICATION " + sql.QuoteIdent(name)
	if members != nil {
		text += " FOR TABLE " + strings.Join(members, ", ")
	}
	switch {
	case generated != "":
		return text + " WITH (publish_via_partition_root, " + generated + ")", nil
	case !p.from.Helios:
		return text + " WITH (publish_via_partition_root)", nil
	case p.rules.Tables == nil:
		return text + " WITH (follow = 'tables')", nil
	}
	return text + " WITH (follow = 'columns')", nil
}
