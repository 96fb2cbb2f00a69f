package router

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// keyJoin reads or locks many rows of a table by a unique key of plain columns. A shard with at least setMin
// requests gets one statement that joins the table with arrays of their keys. With fewer, it normally gets one
// statement for each.
type keyJoin struct {
	t       tableSQL
	key     []catalog.IndexKey
	selects string // the select list
	locking string // FOR UPDATE or the like, without a table; "" for none
	waiting string // NOWAIT, SKIP LOCKED or ""
	inCells bool   // the key is the primary key, and requests name their rows' cells
	byShard map[cluster.ShardID][]keyRequest
}

// keyRequest asks a keyJoin for the row whose key columns equal those of row. found gets its binary values,
// if it exists.
type keyRequest struct {
	row   types.Row
	found func(values [][]byte) error
	cell  uint32 // of the row, if the join is inCells
}

// newKeyJoin returns a join that selects the given list by key, or nil if the key has an expression or a type
// that arrays cannot carry.
func newKeyJoin(t tableSQL, key []catalog.IndexKey, selects string) *keyJoin {
	for _, k := range key {
		if k.Column == 0 || !fitsArray(t.rel.Columns[k.Column-1].Type.OID) {
			return nil
		}
	}
	return &keyJoin{t: t, key: key, selects: selects, byShard: map[cluster.ShardID][]keyRequest{}}
}

// fitsArray reports whether values of a type can be sent in an array and read back unchanged by unnest. The
// type must have an array type. It must not be an array or a composite, because unnest flattens arrays and
// expands composites into columns.
func fitsArray(oid types.OID) bool {
	return types.ArrayOf(oid) != 0 && !types.IsArray(oid) && !types.IsComposite(oid)
}

// take adds r to the requests for shard id, and reports whether it did. It refuses if j is nil or the key has a
// NULL, and unless cells is set exactly when j.inCells is. The caller must then send a statement of its own.
func (j *keyJoin) take(id cluster.ShardID, cells shardproto.Cells, r keyRequest) bool {
	if j == nil || (cells != nil) != j.inCells || slices.ContainsFunc(j.key, func(k catalog.IndexKey) bool { return r.row[k.Column-1].IsNull() }) {
		return false
	}
	if j.inCells {
		r.cell = cells[j.t.rel.OID][0]
	}
	j.byShard[id] = append(j.byShard[id], r)
	return true
}

// addTo adds the statements for all collected requests to w. j may be nil.
func (j *keyJoin) addTo(w *writeBatch) {
	if j == nil {
		return
	}
	for id, requests := range j.byShard {
		if j.waiting != "" && len(j.key) == 1 && len(requests) > 1 {
			j.addUnordered(w, id, requests)
			continue
		}
		if len(requests) < setMin {
			for _, r := range requests {
				w.add(id, j.single(r.row), j.cellsOf(r), firstRow(r.found))
			}
			continue
		}
		w.byKey = true
		slices.SortStableFunc(requests, func(a, b keyRequest) int { return cmp.Compare(a.cell, b.cell) })
		w.add(id, j.set(requests), j.cellsOf(requests...), func(a answer) error {
			for _, row := range a.rows {
				n, err := decode([]ir.Col{{Type: types.T(types.Int8OID)}}, row[:1])
				if err != nil || n[0].AsInt() < 1 || n[0].AsInt() > int64(len(requests)) {
					return types.Errorf("08P01", "shard %d returned a row that was not requested", id)
				}
				if err := requests[n[0].AsInt()-1].found(row[1:]); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// cellsOf returns the distinct cells of requests, which must be sorted by cell, or nil unless the join is
// inCells.
func (j *keyJoin) cellsOf(requests ...keyRequest) shardproto.Cells {
	if !j.inCells {
		return nil
	}
	cells := make([]uint32, len(requests))
	for i, r := range requests {
		cells[i] = r.cell
	}
	return shardproto.Cells{j.t.rel.OID: slices.Compact(cells)}
}

// addUnordered adds one statement with = ANY that locks a shard's rows in any order. That suits locks which
// do not wait, and costs a shard less than a join.
func (j *keyJoin) addUnordered(w *writeBatch, id cluster.ShardID, requests []keyRequest) {
	c, values := j.t.rel.Columns[j.key[0].Column-1], make([]types.Value, len(requests))
	byKey := make(map[string][]keyRequest, len(requests))
	for i, r := range requests {
		values[i] = r.row[c.Num-1]
		key := string(exec.KeyID(values[i : i+1]))
		byKey[key] = append(byKey[key], r)
	}
	w.add(id, remote.Statement{
		SQL:    fmt.Sprintf("SELECT %[1]s, %s FROM %s AS t WHERE %[1]s = ANY ($1)%[4]s", column(c.Name), j.selects, j.t.name, j.tail()),
		Params: []remote.Param{param(types.T(types.ArrayOf(c.Type.OID)), types.NewArray(c.Type.OID, values))}, Result: remote.Binary,
	}, nil, func(a answer) error {
		for _, row := range a.rows {
			key, err := decode([]ir.Col{{Type: c.Type}}, row[:1])
			if err != nil {
				return err
			}
			for _, r := range byKey[string(exec.KeyID(key))] {
				if err := r.found(row[1:]); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// firstRow returns a reply handler that passes the first row, if there is one, to found.
func firstRow(found func(values [][]byte) error) func(answer) error {
	return func(a answer) error {
		if len(a.rows) == 0 {
			return nil
		}
		return found(a.rows[0])
	}
}

func (j *keyJoin) tail() string {
	if j.locking == "" {
		return ""
	}
	return j.locking + " OF t " + j.waiting
}

func (j *keyJoin) single(row types.Row) remote.Statement {
	st := remote.Statement{Result: remote.Binary}
	var conds []string
	for _, k := range j.key {
		c := j.t.rel.Columns[k.Column-1]
		st.Params = append(st.Params, param(c.Type, row[k.Column-1]))
		conds = append(conds, column(c.Name)+" = $"+strconv.Itoa(len(st.Params)))
	}
	st.SQL = "SELECT " + j.selects + " FROM " + j.t.name + " AS t WHERE " + strings.Join(conds, " AND ") + j.tail()
	return st
}

func (j *keyJoin) set(requests []keyRequest) remote.Statement {
	st := remote.Statement{Result: remote.Binary}
	var arrays, names, conds []string
	for _, k := range j.key {
		c, values := j.t.rel.Columns[k.Column-1], make([]types.Value, len(requests))
		for i, r := range requests {
			values[i] = r.row[k.Column-1]
		}
		st.Params = append(st.Params, param(types.T(types.ArrayOf(c.Type.OID)), types.NewArray(c.Type.OID, values)))
		n := strconv.Itoa(len(st.Params))
		arrays, names, conds = append(arrays, "pg_catalog.unnest($"+n+")"), append(names, "c"+n), append(conds, column(c.Name)+" = v.c"+n)
	}
	st.SQL = fmt.Sprintf("SELECT v.n, %s FROM ROWS FROM (%s) WITH ORDINALITY v (%s, n), %s AS t WHERE %s%s",
		j.selects, strings.Join(arrays, ", "), strings.Join(names, ", "), j.t.name, strings.Join(conds, " AND "), j.tail())
	return st
}
