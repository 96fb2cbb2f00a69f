package ir

import "github.com/heliosdb/helios/types"

// sequenceUse is a call of nextval, currval or lastval.
type sequenceUse struct {
	node     Node
	sequence types.OID // 0 if it may be any
}

// ReadsOwnDraws reports whether a plan asks for the current value of a sequence that it draws from in another
// step: in another node, or before RETURNING. In batches, each row would see the value of its batch's last row.
func ReadsOwnDraws(root Node) bool {
	draws, reads := map[sequenceUse]bool{}, map[sequenceUse]bool{}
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
	for read := range reads {
		written, _ := WrittenRelation(read.node)
		for draw := range draws {
			if (read.node != draw.node || written != nil) && (read.sequence == draw.sequence || read.sequence == 0 || draw.sequence == 0) {
				return true
			}
		}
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
