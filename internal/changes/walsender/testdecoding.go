package walsender

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/types"
)

// testDecoding is PostgreSQL's example plugin, which prints the changes of all tables as text.
type testDecoding struct {
	output
	xids, timestamps, skipEmpty bool

	open  bool // BEGIN was sent for the current commit
	names *pgcatalog.References
	buf   []byte
}

func newTestDecoding(out output, options []option) (plugin, error) {
	p := &testDecoding{output: out, xids: true}
	flags := map[string]*bool{
		"include-xids": &p.xids, "include-timestamp": &p.timestamps, "skip-empty-xacts": &p.skipEmpty,
		// Nothing that these options select exists here: other origins, rewrites, transactions in progress.
		"only-local": new(bool), "include-rewrites": new(bool), "stream-changes": new(bool), "force-binary": new(bool),
	}
	for _, o := range options {
		flag, err := flags[o.name], error(nil)
		if flag == nil {
			return nil, types.Errorf("22023", "option %q = %q is unknown", o.name, o.value)
		}
		if *flag, err = o.boolean(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *testDecoding) replays() bool { return false }

func (p *testDecoding) commit(ctx context.Context, c *feed.Commit) error {
	p.open, p.names = false, pgcatalog.NewReferences(c.Catalog.In(p.database))
	if len(c.Definitions) > 0 && !p.skipEmpty { // PostgreSQL shows DDL as an empty transaction
		if err := p.begin(c); err != nil {
			return err
		}
	}
	shown := func(rel *catalog.Relation) bool { return rel.Publishable() && !slices.Contains(c.Rewritten, rel.OID) }
	var truncated []string
	for _, oid := range c.Truncated {
		if rel, _ := c.Catalog.ByOID(oid); shown(rel) {
			truncated = append(truncated, sql.Name{rel.Schema, rel.Name}.String())
		}
	}
	if truncated != nil {
		if err := p.write(c, p.at.first, []byte("table "+strings.Join(truncated, ", ")+": TRUNCATE: (no-flags)")); err != nil {
			return err
		}
	}
	wanted := func(rel *catalog.Relation) (bool, error) { return shown(rel), nil }
	err := p.eachRow(ctx, c, wanted, (*catalog.Relation).Publishable, func(lsn uint64, ch feed.Change, before, after types.Row) error {
		if ch.Op == feed.Message {
			p.buf = fmt.Appendf(p.buf[:0], "message: transactional: 1 prefix: %s, sz: %d content:%s", ch.Key, len(ch.New), ch.New)
		} else {
			p.buf = p.appendChange(p.buf[:0], ch.Table.Rel, ch.Op, before, after)
		}
		return p.write(c, lsn, p.buf)
	})
	if err != nil || !p.open {
		return err
	}
	b := p.appendXID([]byte("COMMIT"), c)
	if p.timestamps {
		b = append(types.AppendText(append(b, " (at "...), types.T(types.TimestampTZOID), types.FromTime(c.Time.Time()), p.settings), ')')
	}
	return p.send(feed.EndLSN(c.Time), c.Time, b)
}

func (p *testDecoding) appendXID(b []byte, c *feed.Commit) []byte {
	if !p.xids {
		return b
	}
	return fmt.Appendf(b, " %d", xidOf(c.Time))
}

func (p *testDecoding) begin(c *feed.Commit) error {
	if p.open {
		return nil
	}
	p.open = true
	return p.send(p.at.first, c.Time, p.appendXID([]byte("BEGIN"), c))
}

func (p *testDecoding) write(c *feed.Commit, lsn uint64, line []byte) error {
	if err := p.begin(c); err != nil {
		return err
	}
	return p.send(lsn, c.Time, line)
}

var opWords = map[feed.Op]string{feed.Insert: "INSERT", feed.Update: "UPDATE", feed.Delete: "DELETE"}

func (p *testDecoding) appendChange(b []byte, rel *catalog.Relation, op feed.Op, before, after types.Row) []byte {
	b = fmt.Appendf(b, "table %s: %s:", sql.Name{rel.Schema, rel.Name}, opWords[op])
	id := identityOf(rel)
	appendOld := func(b []byte) []byte {
		for _, c := range rel.Visible() {
			if id.includes(c) && !before[c.Num-1].IsNull() {
				b = p.appendValue(b, c, before)
			}
		}
		return b
	}
	switch {
	case op == feed.Delete && id.kind == catalog.IdentityNothing:
		return append(b, " (no-tuple-data)"...)
	case op == feed.Delete:
		return appendOld(b)
	case op == feed.Update && id.needsOld(before, after):
		b = append(appendOld(append(b, " old-key:"...)), " new-tuple:"...)
	}
	for _, c := range rel.Visible() {
		b = p.appendValue(b, c, after)
	}
	return b
}

func (p *testDecoding) appendValue(b []byte, c *catalog.Column, row types.Row) []byte {
	name := types.FormatType(types.T(c.Type.OID))
	if c.Type.OID == types.BPCharOID {
		name = "character"
	}
	b = fmt.Appendf(b, " %s[%s]:", sql.QuoteIdent(c.Name), name)
	v := row[c.Num-1]
	if v.IsNull() {
		return append(b, "null"...)
	}
	text := string(p.names.AppendText(nil, c.Type, v, p.settings))
	switch c.Type.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.OIDOID, types.Float4OID, types.Float8OID, types.NumericOID:
		return append(b, text...)
	case types.BitOID, types.VarbitOID:
		return fmt.Appendf(b, "B'%s'", text)
	case types.BoolOID:
		return fmt.Appendf(b, "%t", v.AsBool())
	}
	return fmt.Appendf(b, "'%s'", strings.ReplaceAll(text, "'", "''"))
}
