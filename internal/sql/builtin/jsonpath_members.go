package builtin

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// compiledPath is a parsed JSON path, with the members of a document that it can read.
type compiledPath struct {
	*types.JSONPath
	keys       []string // of the document's top level
	readsAll   bool     // it reads the document other than by those keys
	returnsAll bool     // the document itself may be a result
}

// pathKeysMax bounds compiledPath.keys, which are searched linearly.
const pathKeysMax = 16

func compilePath(p *types.JSONPath) *compiledPath {
	c := &compiledPath{JSONPath: p}
	c.visit(p.Root, false, 0)
	return c
}

// visit notes what an item and its successors read. inRootFilter says that @ is the document.
func (c *compiledPath) visit(i *types.PathItem, inRootFilter bool, depth int) {
	c.readsAll = c.readsAll || depth > maxPathDepth
	for ; i != nil && !c.readsAll; i = i.Next {
		c.readsAll = i.Str == "keyvalue" // its ids are offsets in the whole document
		if i.Op == types.PathRoot || i.Op == types.PathCurrent && inRootFilter {
			for i.Next != nil && i.Next.Op == types.PathFilter {
				i = i.Next
				c.visit(i.Left, true, depth+1)
			}
			c.noteAccess(i.Next, depth == 0)
			continue
		}
		inner := inRootFilter && i.Op != types.PathFilter
		c.visit(i.Left, inner, depth+1)
		c.visit(i.Right, inner, depth+1)
		for _, s := range i.Subscripts {
			c.visit(s[0], inner, depth+1)
			c.visit(s[1], inner, depth+1)
		}
	}
}

// noteAccess notes the accessor that is applied to the document, which is nil if the document is the result.
func (c *compiledPath) noteAccess(i *types.PathItem, outermost bool) {
	switch {
	case i == nil && outermost:
		c.returnsAll = true
	case i == nil, i.Op != types.PathKey, len(c.keys) == pathKeysMax:
		c.readsAll = true
	case !slices.Contains(c.keys, i.Str):
		c.keys = append(c.keys, i.Str)
	}
}

// equalStrings answers the commonest filter, $.key == "text" or $.key == $variable, from the texts of the jsonb document and
// variables. ok is false if the path is another, or either side is not a string.
func (c *compiledPath) equalStrings(document, variables string) (equal, ok bool) {
	root := c.Root
	if root.Op != types.PathEqual || root.Next != nil || root.Left.Op != types.PathRoot || root.Right.Next != nil {
		return false, false
	}
	key, wanted := root.Left.Next, root.Right.Str
	if key == nil || key.Op != types.PathKey || key.Next != nil || !(rawJSON{text: variables}).isObject() {
		return false, false
	}
	if ok = root.Right.Op == types.PathString; root.Right.Op == types.PathVariable {
		wanted, ok = stringMember(variables, wanted)
	}
	if !ok {
		return false, false
	}
	found, ok := stringMember(document, key.Str)
	return found == wanted, ok
}

// stringMember returns a member of a jsonb object, if that is a string.
func stringMember(object, key string) (_ string, ok bool) {
	member, _ := rawJSON{object, true}.member(key)
	if !strings.HasPrefix(member.text, `"`) {
		return "", false
	}
	return jsonStringOf(member.text), true
}

// target parses the part of a jsonb document that the path needs. results says that the caller reads the
// items found, and not only whether there are any.
func (c *compiledPath) target(text string, results bool) (types.JSON, error) {
	if c.readsAll || c.returnsAll && results || !(rawJSON{text: text}).isObject() {
		return types.ParseJSON(text)
	}
	object := types.JSON{Kind: types.JSONObject}
	for name, value, rest := cutMember(text[1:]); name != ""; name, value, rest = cutMember(rest) {
		key := jsonStringOf(name)
		if !slices.Contains(c.keys, key) {
			continue
		}
		member, err := types.ParseJSON(value)
		if err != nil {
			return object, err
		}
		if object.Keys, object.Elems = append(object.Keys, key), append(object.Elems, member); len(object.Keys) == len(c.keys) {
			break
		}
	}
	return object, nil
}
