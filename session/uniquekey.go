package session

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// verifyUnique holds a deferrable unique key: no two rows have one of the group's keys, or any
// key if the group is empty. It waits for those who have written one of the keys before, so that
// the newest rows say what is so. fault words the error, 23505.
func (s *Session) verifyUnique(ctx context.Context, k *ir.ForeignKey, g keyGroup, fault func(*catalog.Relation, *exec.Index, types.Row) *types.Error) error {
	x, ok := k.Child.IndexByOID(k.Index)
	if !ok {
		return types.Errorf("XX000", "constraint %q has no index", k.Name)
	}
	rel, columns := k.Child, k.Columns
	keys, global := s.catalog().ByOID(x.Global)
	if global = global && x.Gathered() && s.spread(); global && keys.DigestKey != nil {
		// The digests' shards know whom to wait for, and the table has the values.
		digests := &ir.ForeignKey{Types: []types.Type{types.T(types.ByteaOID)}}
		of := digestGroup(digests, keys.DigestKey, g)
		if _, err := s.keyStatement(ctx, repeatedText(digests, keys, []int16{1}, of), of, exec.FollowsSettled, nil); err != nil {
			return err
		}
	} else if global { // its first columns are the key
		rel, columns = keys, make([]int16, len(k.Columns))
		for i := range columns {
			columns[i] = int16(i + 1)
		}
	}
	text, follows := repeatedText(k, rel, columns, g), exec.FollowsSettled
	if s.spread() { // a router may have chosen the snapshot before its shards waited
		if _, err := s.keyStatement(ctx, text, g, follows, nil); err != nil {
			return err
		}
		follows = exec.FollowsNewest
	}
	rows, err := s.keyStatement(ctx, text, g, follows, nil)
	if err != nil || len(rows) == 0 {
		return err
	}
	row := make(types.Row, len(k.Child.Columns))
	for i, num := range k.Columns {
		row[num-1] = rows[0][i]
	}
	return fault(k.Child, &exec.Index{Index: x}, row)
}

// digestGroup returns the digests of a group's keys, as keys of k.
func digestGroup(k *ir.ForeignKey, secret []byte, g keyGroup) keyGroup {
	if g.width == 0 {
		return g
	}
	key := slices.Clone(g.params[:g.width])
	last := key[g.width-1:]
	if g.many {
		last = last[0].AsArray().Elems
	}
	var digests []types.Row
	for _, v := range last {
		key[g.width-1] = v
		digests = append(digests, types.Row{exec.KeyDigest(secret, key)})
	}
	return groupOf(k, digests)
}

// repeatedText finds a key of the group, or any if that is empty, which several rows have.
func repeatedText(k *ir.ForeignKey, rel *catalog.Relation, columns []int16, g keyGroup) string {
	where := g.where(rel, columns)
	if g.width == 0 && k.NullsEqual {
		where = "true"
	} else if g.width == 0 {
		var conds []string
		for _, num := range columns {
			conds = append(conds, columnText(rel, num)+" IS NOT NULL")
		}
		where = strings.Join(conds, " AND ")
	}
	list := keyList(k, rel, columns)
	return "SELECT " + list + " FROM " + tableText(rel) + " WHERE " + where + " GROUP BY " + list + " HAVING count(*) > 1 LIMIT 1"
}
