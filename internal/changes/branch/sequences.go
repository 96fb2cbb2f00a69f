package branch

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
)

// raiseSequences moves each of the parent's sequences past the values that it, or the branch's own
// sequence of that name, has handed out or been set to.
func (g *merge) raiseSequences(ctx context.Context) error {
	for _, mark := range g.marks {
		own, ok := g.cat.ByOID(mark.Sequence)
		if !ok {
			continue
		}
		rel, ok := g.db.Catalog().ByOID(own.OID)
		switch {
		case own.Database == g.cat.Database().OID && g.Sequences[own.OID] == 0:
			rel, ok = g.db.Catalog().Relation(own.Schema, own.Name)
		case g.cat.In(own.Database).Database().OID != g.Parent:
			continue
		}
		if !ok || rel.Sequence == nil || rel.Sequence.Increment > 0 != (own.Sequence.Increment > 0) {
			continue
		}
		if !mark.Called {
			mark.Value -= rel.Sequence.Increment
		}
		if err := g.db.RaiseSequence(ctx, rel, mark.Value); err != nil {
			return err
		}
	}
	return nil
}

// withoutRestart returns a definition without RESTART, or "" if nothing else remains. The parent's
// sequence would go back below its rows; raiseSequences moves it forward if the branch's is ahead.
// RESTART stays beside new bounds, which the present value may not satisfy.
func withoutRestart(statement string) string {
	stmt, _ := sql.ParseOne(statement) // Replay reports an error
	alter, ok := stmt.(*sql.AlterTable)
	if !ok {
		return statement
	}
	var cmds []sql.AlterCmd
	for _, c := range alter.Cmds {
		bounds := slices.ContainsFunc(c.Options, func(o sql.Option) bool { return o.Name == "minvalue" || o.Name == "maxvalue" || o.Name == "as" })
		if (alter.Kind == "sequence" && c.Kind == "set options" || c.Kind == "set identity") && !bounds {
			if c.Options = slices.DeleteFunc(c.Options, func(o sql.Option) bool { return o.Name == "restart" }); len(c.Options) == 0 {
				continue
			}
		}
		cmds = append(cmds, c)
	}
	if alter.Cmds = cmds; len(cmds) == 0 {
		return ""
	}
	return sql.Print(alter)
}
