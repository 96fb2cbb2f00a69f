package search

import (
	"encoding/binary"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// filterName returns a canonical name for a scan's filter: filters with the same name accept the same row
// versions. ok is false if the filter depends on more than the row, or contains an unsupported kind of
// expression.
func filterName(n *ir.Scan, params []types.Value) (name string, ok bool) {
	c := filterNamer{n: n, params: params}
	ok = n.Filter != nil && c.add(n.Filter)
	return string(c.text), ok
}

type filterNamer struct {
	n      *ir.Scan
	params []types.Value
	text   []byte
}

func (c *filterNamer) add(e ir.Expr) bool {
	switch e := e.(type) {
	case *ir.Const:
		return c.value(e.Typ, e.Value)
	case *ir.Param:
		return e.N <= len(c.params) && c.value(e.Typ, c.params[e.N-1])
	case *ir.Column:
		c.number('c', c.n.Attrs[e.Index])
		return c.n.Attrs[e.Index] >= 0
	case *ir.Call:
		c.number('f', int(e.Fn.OID))
		return e.Fn.OID != 0 && e.Fn.Volatility == 'i' && c.all(e.Args)
	case *ir.And:
		c.number('&', 0)
		return c.all(e.Args)
	case *ir.Or:
		c.number('|', 0)
		return c.all(e.Args)
	case *ir.Not:
		c.number('!', 0)
		return c.add(e.Arg)
	}
	return false
}

func (c *filterNamer) all(args []ir.Expr) bool {
	c.number('(', len(args))
	for _, a := range args {
		if !c.add(a) {
			return false
		}
	}
	return true
}

func (c *filterNamer) number(kind byte, n int) {
	c.text = binary.BigEndian.AppendUint32(append(c.text, kind), uint32(n))
}

// value appends a constant to the name in its stored form, which preserves everything that a function can
// observe. It returns false for a vector.
func (c *filterNamer) value(t types.Type, v types.Value) bool {
	if v.Kind() == types.KindVector { // probably the query vector, which will not recur
		return false
	}
	c.number('=', int(t.OID))
	row := types.AppendRow(nil, []types.Type{t}, types.Row{v})
	c.number('#', len(row))
	c.text = append(c.text, row...)
	return true
}
