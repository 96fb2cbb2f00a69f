package pgcatalog

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

// privilegeOf are the privileges by aclitem's letters, in the order that aclexplode gives them.
var privilegeOf = []struct {
	letter byte
	name   string
}{
	{'a', "INSERT"},
	{'r', "SELECT"},
	{'w', "UPDATE"},
	{'d', "DELETE"},
	{'D', "TRUNCATE"},
	{'x', "REFERENCES"},
	{'t', "TRIGGER"},
	{'X', "EXECUTE"},
	{'U', "USAGE"},
	{'C', "CREATE"},
	{'T', "TEMPORARY"},
	{'c', "CONNECT"},
	{'s', "SET"},
	{'A', "ALTER SYSTEM"},
}

// explodeACL is aclexplode(): a row of grantor, grantee, privilege and whether it may be granted
// on, for each privilege of each item.
func (v *View) explodeACL(list types.Value) ([]types.Row, error) {
	array := list.AsArray()
	if len(array.Dims) > 1 {
		return nil, types.Errorf("22023", "ACL arrays must be one-dimensional")
	}
	var rows []types.Row
	for _, item := range array.Elems {
		if item.IsNull() {
			return nil, types.Errorf("22004", "ACL arrays must not contain null values")
		}
		grantee, rest, ok := cutRole(item.AsText(), '=')
		granted, by, found := strings.Cut(rest, "/")
		grantor, _, _ := cutRole(by, 0)
		if !ok || !found {
			return nil, types.Errorf("22P02", "invalid input syntax for type aclitem: \"%s\"", item.AsText())
		}
		from, err := v.roleNamed(grantor)
		if err != nil {
			return nil, err
		}
		to := types.Int(0) // PUBLIC
		if grantee != "" {
			if to, err = v.roleNamed(grantee); err != nil {
				return nil, err
			}
		}
		for _, p := range privilegeOf {
			if at := strings.IndexByte(granted, p.letter); at >= 0 {
				rows = append(rows, types.Row{from, to, types.Text(p.name), types.Bool(strings.HasPrefix(granted[at+1:], "*"))})
			}
		}
	}
	return rows, nil
}

// cutRole takes a role's name, which may be quoted, and the byte behind it off an item's text.
func cutRole(text string, behind byte) (name, rest string, ok bool) {
	var b strings.Builder
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"' && quoted && strings.HasPrefix(text[i+1:], `"`):
			b.WriteByte(c)
			i++
		case c == '"':
			quoted = !quoted
		case c == behind && !quoted:
			return b.String(), text[i+1:], true
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), "", false
}

func (v *View) roleNamed(name string) (types.Value, error) {
	r, ok := v.cat.Role(name)
	if !ok {
		return types.Null, types.Errorf("42704", "role \"%s\" does not exist", name)
	}
	return types.Int(int64(r.OID)), nil
}
