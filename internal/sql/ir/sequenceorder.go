package ir

import "github.com/heliosdb/helios/types"

// sequenceUse is a call of nextval, currval or lastval.
type sequenceUse struct {
	node     Node
	sequence types.OID // 0 if it may be any
}

// InterleavesDraws reports whether a plan uses a sequence in two steps that PostgreSQL takes in turn for each row. In batches,
// a row would get other numbers, or see the current value of its batch's last row.
func InterleavesDraws(root Node) bool {
	draws, reads := sequenceUses(root)
	for read := range reads {
		written, _ := WrittenRelation(read.node)
		for draw := range draws {
			if (read.node != draw.node || written != nil) && read.mayShareSequence(draw) {
				return true
			}
		}
	}
	for later := range draws {
		for earlier := range draws {
			if later.mayShareSequence(earlier) && streamsFrom(later.node, earlier.node) {
				return true
			}
		}
	}
	return false
}

func (u sequenceUse) mayShareSequence(other sequenceUse) bool {
	return u.sequence == other.sequence || u.sequence == 0 || other.sequence == 0
}

// sequenceUses returns a plan's calls of nextval, and those of currval and lastval.
func sequenceUses(root Node) (draws, reads map[sequenceUse]bool) {
	draws, reads = map[sequenceUse]bool{}, map[sequenceUse]bool{}
	EachNode(root, func(n Node) bool {
		EachExpr(n, func(e Expr) {
			AnyExpr(e, func(x Expr) bool {
				if c, ok := x.(*Call); ok && c.Fn != nil && c.Fn.Routine == nil {
					switch c.Fn.Name {
					case "nextval":
						draws[sequenceUse{n, sequenceOf(c)}] = true
					case "currval", "lastval":
						reads[sequenceUse{n, sequenceOf(c)}] = true
					}
				}
				return false
			})
		})
		return true
	})
	return draws, reads
}

// streamsFrom reports whether a node takes each row of source before the next is computed.
func streamsFrom(n, source Node) bool {
	switch n.(type) {
	case *Insert, *Project, *Filter, *Limit:
		in := n.Inputs()[0]
		return in == source || streamsFrom(in, source)
	}
	return false
}

// sequenceOf returns the sequence that a call names by a constant, or 0.
func sequenceOf(c *Call) types.OID {
	if len(c.Args) == 1 {
		if arg, ok := c.Args[0].(*Const); ok && !arg.Value.IsNull() {
			return types.OID(arg.Value.AsInt())
		}
	}
	return 0
}
