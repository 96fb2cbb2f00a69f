package session

import (
	"context"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// keyGroup is keys that one statement is about: equal in all columns but the last, whose
// values make an array if there are several.
type keyGroup struct {
	params []types.Value
	typs   []types.OID
	width  int  // columns of a key; further parameters are the statement's own
	many   bool // the last column's parameter is an array
	// exchange says that the parameters are arrays: of each column's old values, then of the new.
	exchange bool
	stored   bool // the statement quotes expressions of the catalog
	// key is the foreign key whose tables the statement names, or nil.
	key *ir.ForeignKey
}

// of returns the group for a statement about a foreign key.
func (g keyGroup) of(k *ir.ForeignKey) keyGroup {
	g.key = k
	return g
}

// checkNames fails if a table of the foreign key has been renamed since the client's statement was planned.
// The text of the group's statement would name another table, or none.
func (g keyGroup) checkNames(cat *catalog.Catalog) error {
	if g.key == nil {
		return nil
	}
	for _, was := range []*catalog.Relation{g.key.Child, g.key.Parent} {
		if now, ok := cat.ByOID(was.OID); ok && (now.Name != was.Name || now.Schema != was.Schema) {
			return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
		}
	}
	return nil
}

// with adds parameters of a foreign key's types.
func (g keyGroup) with(k *ir.ForeignKey, key types.Row) keyGroup {
	g.params = append(g.params, key...)
	for _, t := range k.Types {
		g.typs = append(g.typs, t.OID)
	}
	return g
}

// keyBatch is how many keys one statement is about at most.
const keyBatch = 4096

// eachGroup calls f for keys in groups.
func eachGroup(ctx context.Context, k *ir.ForeignKey, keys []types.Row, f func(keyGroup) error) error {
	var order []string
	groups := make(map[string][]types.Row)
	for _, key := range keys {
		if key == nil {
			continue
		}
		id := string(exec.KeyID(key[:len(key)-1]))
		if key[len(key)-1].IsNull() { // = ANY would not find it
			if id = "null " + string(exec.KeyID(key)); len(groups[id]) > 0 {
				continue
			}
		}
		if _, ok := groups[id]; !ok {
			order = append(order, id)
		}
		groups[id] = append(groups[id], key)
	}
	for _, id := range order {
		for list := groups[id]; len(list) > 0; {
			n := min(len(list), keyBatch)
			if err := context.Cause(ctx); err != nil {
				return err
			}
			if err := f(groupOf(k, list[:n])); err != nil {
				return err
			}
			list = list[n:]
		}
	}
	return nil
}

func groupOf(k *ir.ForeignKey, keys []types.Row) keyGroup {
	g := keyGroup{width: len(k.Types)}.with(k, keys[0])
	if len(keys) == 1 {
		return g
	}
	last := g.width - 1
	elems := make([]types.Value, len(keys))
	for i, key := range keys {
		elems[i] = key[last]
	}
	g.params[last], g.typs[last] = types.NewArray(k.Types[last].OID, elems), types.ArrayOf(k.Types[last].OID)
	g.many = true
	return g
}

// where is the condition that columns of t have one of the group's keys.
func (g keyGroup) where(rel *catalog.Relation, columns []int16) string {
	var conds []string
	for i, num := range columns {
		test := " = $" + strconv.Itoa(i+1)
		if g.many && i == len(columns)-1 {
			test = " = ANY ($" + strconv.Itoa(i+1) + ")"
		} else if i < len(g.params) && g.params[i].IsNull() { // only under NULLS NOT DISTINCT
			test = " IS NULL"
		}
		conds = append(conds, columnText(rel, num)+test)
	}
	return strings.Join(conds, " AND ")
}

func columnText(rel *catalog.Relation, num int16) string {
	return "t." + sql.QuoteIdent(rel.Columns[num-1].Name)
}

func tableText(rel *catalog.Relation) string {
	return sql.Name{rel.Schema, rel.Name}.String() + " AS t"
}

// keyList selects a key in the foreign key's types.
func keyList(k *ir.ForeignKey, rel *catalog.Relation, columns []int16) string {
	var list []string
	for i, num := range columns {
		list = append(list, typedColumn(rel, num, k.Types[i]))
	}
	return strings.Join(list, ", ")
}

// typedColumn is columnText with a cast, if the column has another type.
func typedColumn(rel *catalog.Relation, num int16, t types.Type) string {
	if rel.Columns[num-1].Type.OID == t.OID {
		return columnText(rel, num)
	}
	return columnText(rel, num) + "::" + types.FormatType(t)
}

// presentText reads and locks the rows of the parent that have one of the keys.
func presentText(k *ir.ForeignKey, g keyGroup) string {
	return "SELECT " + keyList(k, k.Parent, k.RefColumns) + " FROM " + tableText(k.Parent) +
		" WHERE " + g.where(k.Parent, k.RefColumns) + " FOR KEY SHARE"
}

// pointingText reads a row of the child that has one of the keys, and waits for whoever is
// about to change it.
func pointingText(k *ir.ForeignKey, g keyGroup) string {
	return "SELECT " + keyList(k, k.Child, k.Columns) + " FROM " + tableText(k.Child) +
		" WHERE " + g.where(k.Child, k.Columns) + " LIMIT 1 FOR KEY SHARE"
}

// actionText changes the rows of the child that have one of the keys. The new key of a
// cascading update follows the old one in the parameters.
func actionText(k *ir.ForeignKey, g keyGroup, action string, deleted bool) string {
	where := " WHERE " + g.where(k.Child, k.Columns)
	if action == "cascade" && deleted {
		return "DELETE FROM " + tableText(k.Child) + where
	}
	columns := k.Columns
	if deleted && len(k.SetColumns) > 0 {
		columns = k.SetColumns
	}
	var set []string
	for i, num := range columns {
		value := "NULL"
		switch action {
		case "cascade":
			value = "$" + strconv.Itoa(g.width+i+1)
		case "set default":
			value = "DEFAULT"
		}
		set = append(set, sql.QuoteIdent(k.Child.Columns[num-1].Name)+" = "+value)
	}
	return "UPDATE " + tableText(k.Child) + " SET " + strings.Join(set, ", ") + where
}

// followGroup is keys that rows of the parent have changed. The rows that point to them follow in
// one statement: one key's new value may be another's old one.
func followGroup(k *ir.ForeignKey, changes []exec.KeyChange) keyGroup {
	if len(changes) == 1 {
		return groupOf(k, []types.Row{changes[0].Old}).with(k, changes[0].New)
	}
	g := keyGroup{width: len(k.Types), exchange: true}
	for _, side := range []func(exec.KeyChange) types.Row{
		func(c exec.KeyChange) types.Row { return c.Old }, func(c exec.KeyChange) types.Row { return c.New },
	} {
		for i, t := range k.Types {
			column := make([]types.Value, len(changes))
			for j, c := range changes {
				column[j] = side(c)[i]
			}
			g.params, g.typs = append(g.params, types.NewArray(t.OID, column)), append(g.typs, types.ArrayOf(t.OID))
		}
	}
	return g
}

// followText gives the rows of the child the new keys of an exchange. It calls unnest in a select
// list, because in FROM that spreads a composite key over columns.
func followText(k *ir.ForeignKey) string {
	var params, names, set, where []string
	for i := range 2 * len(k.Columns) {
		params, names = append(params, "unnest($"+strconv.Itoa(i+1)+")"), append(names, "k"+strconv.Itoa(i+1))
	}
	for i, num := range k.Columns {
		set = append(set, sql.QuoteIdent(k.Child.Columns[num-1].Name)+" = k."+names[len(k.Columns)+i])
		where = append(where, columnText(k.Child, num)+" = k."+names[i])
	}
	return "UPDATE " + tableText(k.Child) + " SET " + strings.Join(set, ", ") +
		" FROM (SELECT " + strings.Join(params, ", ") + ") AS k(" + strings.Join(names, ", ") + ") WHERE " + strings.Join(where, " AND ")
}

// orphanText finds a key of the child that points to no row, by one anti-join. It locks no row: a new
// foreign key has locked both tables, and writers already check one that existed before.
func orphanText(k *ir.ForeignKey) string {
	var present, equal []string
	for i, num := range k.Columns {
		present = append(present, columnText(k.Child, num)+" IS NOT NULL")
		equal = append(equal, "p."+sql.QuoteIdent(k.Parent.Columns[k.RefColumns[i]-1].Name)+" = "+typedColumn(k.Child, num, k.Types[i]))
	}
	return "SELECT " + keyList(k, k.Child, k.Columns) + " FROM " + tableText(k.Child) + " WHERE " + strings.Join(present, " AND ") +
		" AND NOT EXISTS (SELECT 1 FROM " + sql.Name{k.Parent.Schema, k.Parent.Name}.String() + " AS p WHERE " + strings.Join(equal, " AND ") + ") LIMIT 1"
}

// mixedText finds a row of the child whose key is NULL in part.
func mixedText(k *ir.ForeignKey) string {
	var some, all []string
	for _, num := range k.Columns {
		some = append(some, columnText(k.Child, num)+" IS NULL")
		all = append(all, columnText(k.Child, num)+" IS NOT NULL")
	}
	return "SELECT 1 FROM " + tableText(k.Child) + " WHERE (" + strings.Join(some, " OR ") + ") AND (" + strings.Join(all, " OR ") + ") LIMIT 1"
}

// keyStatement runs a statement about keys inside the transaction and gives its rows; log,
// if there is one, takes what it changes.
func (s *Session) keyStatement(ctx context.Context, text string, g keyGroup, follows exec.Follows, log *exec.KeyLog) ([]types.Row, error) {
	st := &prepared{text: text, declared: g.typs, sole: true, own: true, renewed: g.stored}
	if entry, ok := s.cached(s.keyOf(st)); ok && len(entry.parsed) == 1 {
		st.parsed, st.entry = entry.parsed[0], entry
	} else {
		parsed, err := sql.Parse(text)
		if err != nil {
			return nil, err
		}
		st.parsed = parsed[0]
	}
	for try := 0; ; try++ {
		rows, err := s.keyStatementOnce(ctx, st, g, follows, log)
		if !WantsReplan(err) {
			return rows, err
		}
		if try == replans { // not to plan the client's statement again, which has done its work
			return nil, errReplans(err)
		}
	}
}

func (s *Session) keyStatementOnce(ctx context.Context, st *prepared, g keyGroup, follows exec.Follows, log *exec.KeyLog) ([]types.Row, error) {
	if err := g.checkNames(s.catalog()); err != nil {
		return nil, err
	}
	q, err := s.planned(st)
	if err != nil {
		return nil, err
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return nil, err
	}
	env := s.execEnv(g.params)
	env.Follows, env.Log = follows, log
	res, err := runPlan(ctx, s, q, env)
	var rows []types.Row
	if err == nil {
		rows, err = exec.ReadAll(ctx, res.Rows)
	}
	tx.EndStatement(err)
	if err == nil && log != nil {
		s.routines.pending.add(q.Triggers, log)
	}
	return rows, err
}
