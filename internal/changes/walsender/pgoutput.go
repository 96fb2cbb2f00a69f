package walsender

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/types"
)

// pgoutput is PostgreSQL's standard output plugin, in protocol versions 1 to 3. It sends every
// transaction whole, so the versions differ in nothing that it uses.
// https://www.postgresql.org/docs/15/protocol-logicalrep-message-formats.html
type pgoutput struct {
	output
	publications []string
	binary       bool
	definitions  bool // the client replays DDL and sequences
	messages     bool // the client wants those of pg_logical_emit_message

	cat    *catalog.Catalog // for which tables were worked out
	names  *pgcatalog.References
	tables map[types.OID]*publishedTable
	// described has the table whose columns the subscriber has last got for an OID. The partitions that
	// are sent as one table can differ in their order.
	described map[types.OID]*publishedTable
	marks     map[types.OID]feed.Mark // as last sent
	open      bool                    // Begin was sent for the current commit
	buf       []byte
}

func newPgoutput(out output, options []option) (plugin, error) {
	p := &pgoutput{output: out, marks: map[types.OID]feed.Mark{}}
	version := 0
	for _, o := range options {
		var err error
		var on bool
		switch o.name {
		case "proto_version":
			if version, err = strconv.Atoi(o.value); err != nil || version < 1 || version > 3 {
				err = types.Errorf("0A000", "client sent proto_version=%s but we only support protocols 1 to 3", o.value)
			}
		case "publication_names":
			p.publications, err = splitNames(o.value)
		case "binary":
			p.binary, err = o.boolean()
		case "messages":
			p.messages, err = o.boolean()
		case "helios_definitions":
			p.definitions, err = o.boolean()
		case "streaming": // permits sending transactions in progress, and does not require it
			_, err = o.boolean()
		case "two_phase":
			if on, err = o.boolean(); on {
				err = errTwoPhase()
			}
		default:
			err = types.Errorf("22023", "unrecognized pgoutput option: %s", o.name)
		}
		if err != nil {
			return nil, err
		}
	}
	if version == 0 || len(p.publications) == 0 {
		return nil, types.Errorf("22023", "pgoutput needs the options proto_version and publication_names")
	}
	for _, name := range p.publications {
		if _, ok := out.newest.Publication(name); !ok {
			return nil, types.Errorf("42704", "publication %q does not exist", name)
		}
	}
	return p, nil
}

// splitNames parses a list of identifiers with commas between them.
func splitNames(text string) (names []string, err error) {
	for rest := text; ; {
		var name string
		if rest = strings.TrimSpace(rest); strings.HasPrefix(rest, `"`) {
			m := nextToken.FindStringSubmatch(rest)
			if m == nil {
				break
			}
			name, rest = strings.ReplaceAll(m[2], `""`, `"`), rest[len(m[0]):]
		} else {
			end := strings.IndexAny(rest+",", ", ")
			name, rest = strings.ToLower(rest[:end]), rest[end:]
		}
		names, rest = append(names, name), strings.TrimSpace(rest)
		if rest == "" && name != "" {
			return names, nil
		}
		var comma bool
		if rest, comma = strings.CutPrefix(rest, ","); !comma {
			break
		}
	}
	return nil, types.Errorf("42602", "invalid publication_names syntax")
}

func (p *pgoutput) replays() bool { return p.definitions }

func (p *pgoutput) commit(ctx context.Context, c *feed.Commit) error {
	if cat := c.Catalog.In(p.database); p.cat == nil || len(c.CatalogRows) > 0 || cat.Version() != p.cat.Version() {
		p.cat, p.tables, p.described = cat, map[types.OID]*publishedTable{}, map[types.OID]*publishedTable{}
		p.names = pgcatalog.NewReferences(cat)
	}
	p.open = false
	replaced, err := p.replacedTables(ctx, c)
	if err == nil {
		err = p.sendMessages(ctx, c, replaced)
	}
	if err == nil {
		err = p.truncate(ctx, c, slices.Concat(c.Truncated, replaced))
	}
	if err != nil {
		return err
	}
	var table *publishedTable
	wanted := func(rel *catalog.Relation) (_ bool, err error) {
		table, err = p.table(ctx, rel)
		return table != nil && !p.hidesRewrite(c, table), err
	}
	maySplit := func(rel *catalog.Relation) bool { // only if the subscriber would get both halves, and the update
		t, _ := p.table(ctx, rel) // wanted reports the error
		return t != nil && t.publishesAllWrites()
	}
	err = p.eachRow(ctx, c, wanted, maySplit, func(lsn uint64, ch feed.Change, before, after types.Row) error {
		if ch.Op == feed.Message {
			return p.sendEmitted(c, lsn, string(ch.Key), ch.New)
		}
		if slices.Contains(replaced, table.as.OID) {
			ch.Op, before = feed.Insert, nil // a deleted row then passes no filter
		}
		op, err := table.filtered(ch.Op, before, after)
		if err != nil || op == 0 {
			return err
		}
		if op != feed.Insert && !table.identifies {
			return types.Errorf("42P10", "cannot publish an update or delete of table %q, because its column list omits a column of the key", table.rel.Name).
				WithHint("Drop the pipeline, and start it again without that exclusion.")
		}
		if err := p.describe(c, lsn, table); err != nil {
			return err
		}
		return p.write(c, lsn, p.appendChange(p.buf[:0], table, op, before, after))
	})
	if err != nil || !p.open {
		return err
	}
	b := binary.BigEndian.AppendUint64(append(p.buf[:0], 'C', 0), feed.CommitLSN(c.Time))
	b = appendTime(binary.BigEndian.AppendUint64(b, feed.EndLSN(c.Time)), c.Time.Time())
	return p.write(c, feed.EndLSN(c.Time), b)
}

// write sends a message of a commit, after Begin if it is the first. A commit without published
// changes is thus not sent at all.
func (p *pgoutput) write(c *feed.Commit, lsn uint64, message []byte) error {
	if p.buf = message; !p.open {
		p.open = true
		begin := appendTime(binary.BigEndian.AppendUint64([]byte{'B'}, feed.CommitLSN(c.Time)), c.Time.Time())
		if err := p.send(p.at.first, c.Time, binary.BigEndian.AppendUint32(begin, xidOf(c.Time))); err != nil {
			return err
		}
	}
	return p.send(lsn, c.Time, message)
}

func (p *pgoutput) table(ctx context.Context, rel *catalog.Relation) (t *publishedTable, err error) {
	t, known := p.tables[rel.OID]
	if !known {
		if t, err = newPublishedTable(ctx, p.cat, rel, p.publications); err == nil {
			p.tables[rel.OID] = t
		}
	}
	return t, err
}

func (p *pgoutput) writeMessage(c *feed.Commit, lsn uint64, prefix string, content []byte) error {
	b := appendString(binary.BigEndian.AppendUint64(append(p.buf[:0], 'M', 1), lsn), prefix)
	return p.write(c, lsn, append(binary.BigEndian.AppendUint32(b, uint32(len(content))), content...))
}

// sendEmitted sends a message of pg_logical_emit_message. Any role can emit one, so a client that replays definitions
// gets none that it could take for Helios's own.
func (p *pgoutput) sendEmitted(c *feed.Commit, lsn uint64, prefix string, content []byte) error {
	if !p.messages || p.definitions && strings.HasPrefix(prefix, history.OwnPrefixes) {
		return nil
	}
	return p.writeMessage(c, lsn, prefix, content)
}

// sendMessages sends definitions and the marks of sequences as transactional messages. replaced is the result of replacedTables.
func (p *pgoutput) sendMessages(ctx context.Context, c *feed.Commit, replaced []types.OID) (err error) {
	if !p.definitions {
		return nil
	}
	message := func(prefix string, content []byte) error { return p.writeMessage(c, p.at.first, prefix, content) }
	if summary := summarize(c, p.database, p.publications); summary != nil {
		if summary.Replaced, err = p.countReplaced(ctx, c, slices.Concat(c.Converted, replaced)); err != nil {
			return err
		}
		content, _ := json.Marshal(summary) // it holds only strings and numbers
		if err := message(history.SchemaPrefix, content); err != nil {
			return err
		}
	}
	for _, d := range c.Definitions {
		if err := message(history.DDLPrefix, history.Encode(d)); err != nil {
			return err
		}
	}
	for _, m := range p.marksOf(c) {
		rel, _ := p.cat.ByOID(m.Sequence)
		content, err := json.Marshal(history.SequenceMessage{Schema: rel.Schema, Name: rel.Name, Value: m.Value, Called: m.Called})
		if err == nil {
			err = message(history.SequencePrefix, content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hidesRewrite reports whether a table's part of a commit is a rewrite, for which PostgreSQL
// publishes nothing. A client that replays definitions gets the rows, because its own conversion
// could compute others.
func (p *pgoutput) hidesRewrite(c *feed.Commit, t *publishedTable) bool {
	return slices.Contains(c.Rewritten, t.rel.OID) && !(p.definitions && t.truncates && t.filters[feed.Insert] != nil)
}

// marksOf returns the marks to send with a commit. A mark is ahead of its commit, so those that were sent
// are sent again behind a definition that sets a sequence back.
func (p *pgoutput) marksOf(c *feed.Commit) []feed.Mark {
	for _, m := range c.Marks {
		p.marks[m.Sequence] = m
	}
	if len(c.CatalogRows) > 0 {
		maps.DeleteFunc(p.marks, func(oid types.OID, _ feed.Mark) bool { _, exists := p.cat.ByOID(oid); return !exists })
	}
	if !slices.ContainsFunc(c.Definitions, func(d history.Definition) bool { return strings.Contains(d.Statement, " RESTART") }) {
		return c.Marks
	}
	return slices.SortedFunc(maps.Values(p.marks), func(a, b feed.Mark) int { return cmp.Compare(a.Sequence, b.Sequence) })
}

// replacedTables returns the backfilled tables that are sent as a truncation and inserts, with the
// ancestors as which they are published. Only a client that replays definitions gets that, to save
// it a scan for each row; the table of any other may hold rows from elsewhere. A publication that omits an operation keeps its
// updates, because its subscriber may hold rows that the table lacks.
func (p *pgoutput) replacedTables(ctx context.Context, c *feed.Commit) (oids []types.OID, _ error) {
	if !p.definitions {
		return nil, nil
	}
	incomplete := func(rel *catalog.Relation) bool {
		return !rel.Partitioned() && (!slices.Contains(c.Backfilled, rel.OID) || slices.Contains(c.Truncated, rel.OID))
	}
	whole := map[types.OID]bool{} // by published table: the commit has all of its rows
	for _, oid := range c.Backfilled {
		rel, exists := p.cat.ByOID(oid)
		if !exists || rel.Partitioned() {
			continue
		}
		t, err := p.table(ctx, rel)
		if err != nil {
			return nil, err
		}
		if t == nil || t.identity.kind != catalog.IdentityFull || !t.truncates || !t.publishesAllWrites() {
			continue
		}
		if _, known := whole[t.as.OID]; !known {
			whole[t.as.OID] = !slices.ContainsFunc(append(p.cat.Descendants(t.as), t.as), incomplete)
		}
		if whole[t.as.OID] {
			oids = append(oids, oid, t.as.OID)
		}
	}
	return oids, nil
}

func (p *pgoutput) truncate(ctx context.Context, c *feed.Commit, tables []types.OID) error {
	var oids []byte
	sent := map[types.OID]bool{}
	for _, oid := range tables {
		rel, _ := p.cat.ByOID(oid)
		t, err := p.table(ctx, rel)
		// As in PostgreSQL, a partition that is sent as its ancestor is truncated only together with that.
		if err == nil && t != nil && t.truncates && !p.hidesRewrite(c, t) && !sent[t.as.OID] && (t.as == t.rel || slices.Contains(tables, t.as.OID)) {
			sent[t.as.OID] = true
			oids, err = binary.BigEndian.AppendUint32(oids, uint32(t.as.OID)), p.describe(c, p.at.first, t)
		}
		if err != nil {
			return err
		}
	}
	if oids == nil {
		return nil
	}
	b := binary.BigEndian.AppendUint32(append(p.buf[:0], 'T'), uint32(len(oids)/4))
	return p.write(c, p.at.first, append(append(b, 0), oids...))
}

// firstCustomType is the least OID that is not the same in every PostgreSQL.
const firstCustomType = 10_000

// describe sends Type and Relation messages before a table's first change under a catalog.
func (p *pgoutput) describe(c *feed.Commit, lsn uint64, t *publishedTable) error {
	if p.described[t.as.OID] == t {
		return nil
	}
	p.described[t.as.OID] = t
	for _, col := range t.columns {
		if col.Type.OID < firstCustomType {
			continue
		}
		schema, name := p.typeName(col.Type.OID)
		b := binary.BigEndian.AppendUint32(append(p.buf[:0], 'Y'), uint32(col.Type.OID))
		if err := p.write(c, lsn, appendString(appendString(b, schema), name)); err != nil {
			return err
		}
	}
	b := binary.BigEndian.AppendUint32(append(p.buf[:0], 'R'), uint32(t.as.OID))
	b = append(appendString(appendString(b, t.as.Schema), t.as.Name), t.identity.kind)
	b = binary.BigEndian.AppendUint16(b, uint16(len(t.columns)))
	for _, col := range t.columns {
		if b = append(b, 0); t.identity.includes(col) {
			b[len(b)-1] = 1
		}
		b = binary.BigEndian.AppendUint32(appendString(b, col.Name), uint32(col.Type.OID))
		b = binary.BigEndian.AppendUint32(b, uint32(col.Type.Mod))
	}
	return p.write(c, lsn, b)
}

// typeName names an enumerated type, a type of an extension, or an array of either.
func (p *pgoutput) typeName(oid types.OID) (schema, name string) {
	prefix := ""
	if types.IsArray(oid) {
		prefix, oid = "_", types.ElemOf(oid)
	}
	if e, ok := p.cat.EnumByOID(oid); ok {
		return e.Schema, prefix + e.Name
	}
	if r, ok := p.cat.CompositeByOID(oid); ok {
		return r.Schema, prefix + r.Name
	}
	return "public", prefix + oid.Name()
}

func appendString(dst []byte, s string) []byte { return append(append(dst, s...), 0) }

func (p *pgoutput) appendChange(b []byte, t *publishedTable, op feed.Op, before, after types.Row) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(op)), uint32(t.as.OID))
	if op == feed.Delete || op == feed.Update && t.identity.needsOld(before, after) {
		key := slices.Clone(before)
		for _, col := range t.columns {
			if !t.identity.includes(col) {
				key[col.Num-1] = types.Null
			}
		}
		kind := byte('K')
		if t.identity.kind == catalog.IdentityFull {
			kind = 'O'
		}
		b = p.appendTuple(append(b, kind), t, key)
	}
	if op != feed.Delete {
		b = p.appendTuple(append(b, 'N'), t, after)
	}
	return b
}

func (p *pgoutput) appendTuple(b []byte, t *publishedTable, row types.Row) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(t.columns)))
	for _, col := range t.columns {
		v, at := row[col.Num-1], len(b)
		switch {
		case v.IsNull():
			b = append(b, 'n')
			continue
		case p.binary && types.IsEnum(col.Type.OID): // its label, which AppendBinary would take from the newest catalog
			b = types.AppendText(append(b, 'b', 0, 0, 0, 0), col.Type, v, p.settings)
		case p.binary:
			b = types.AppendBinary(append(b, 'b', 0, 0, 0, 0), col.Type, v)
		default:
			b = p.names.AppendText(append(b, 't', 0, 0, 0, 0), col.Type, v, p.settings)
		}
		binary.BigEndian.PutUint32(b[at+1:], uint32(len(b)-at-5))
	}
	return b
}
