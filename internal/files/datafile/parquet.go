package datafile

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/heliosdb/helios/types"
)

// parquetDecoder assembles records from the pages of all leaf columns, one row group after another.
// It does not use the library's row reader, which would make a parquet.Value of each float of a vector.
type parquetDecoder struct {
	fields []*parquetNode
	leaves []*cursor
	file   *parquetPages
	group  int   // the next to start
	left   int64 // rows of the current group
	row    int64
}

func (r *Reader) startParquet() error {
	data, err := r.input.random()
	if err != nil {
		return err
	}
	return guarded(func() error {
		file, err := openParquet(data, r.File.store != nil)
		if err != nil {
			return err
		}
		d := &parquetDecoder{file: file}
		schema := []format.SchemaElement(file.Metadata().Schema[1:])
		for _, column := range file.Root().Columns() {
			if _, variant := schema[0].LogicalType.Value.(*format.VariantType); variant {
				r.Notes = append(r.Notes, fmt.Sprintf("column %q is a VARIANT, which is not decoded: its parts are stored as they are, unless you pass --ignore", column.Name()))
			}
			field := d.newNode(column, &schema)
			d.fields, r.Columns = append(d.fields, field), append(r.Columns, Column{Name: field.name, Type: field.sqlType()})
		}
		r.decoder, r.rows = d, 0
		for _, group := range file.groups {
			r.rows += group.NumRows
		}
		return nil
	})
}

// guarded explains an error of the library, which also panics on some corrupt files. It does not wrap
// the error, because the library reports some truncated files as io.EOF.
func guarded(f func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
		if cause, ok := errors.AsType[blameless](err); ok {
			err = cause
		} else if err != nil {
			err = fmt.Errorf("cannot read the file as Parquet; it may be truncated or corrupt: %v", err)
		}
	}()
	return f()
}

func (d *parquetDecoder) next() (record Record, err error) {
	err = guarded(func() error {
		for d.left == 0 {
			for _, c := range d.leaves {
				if more := c.advance(); more {
					return errors.New("a column has more values than its row group has rows")
				} else if c.err != nil {
					return c.err
				}
			}
			if d.group == len(d.file.groups) {
				return nil
			}
			if d.left = d.file.groups[d.group].NumRows; d.left > 0 {
				for i, c := range d.leaves {
					c.pages = d.file.pages(d.group, i)
				}
			}
			d.group++
		}
		d.left--
		d.row++
		record = Record{Line: d.row, Values: make([]Value, len(d.fields))}
		for i, field := range d.fields {
			record.Values[i] = field.read()
		}
		for _, c := range d.leaves {
			if c.err != nil {
				return fmt.Errorf("row %d: %w", d.row, c.err)
			}
		}
		return nil
	})
	if err == nil && record.Line == 0 {
		err = io.EOF
	}
	return record, err
}

// parquetNode is a field of the schema. It reads its values by the definition and repetition levels of
// its first leaf.
type parquetNode struct {
	name        string
	scalar      scalar // of a leaf
	children    []*parquetNode
	leaves      []*cursor
	repeated    bool
	transparent bool // a group that only wraps a list or its element
	isMap       bool
	definition  byte // the level from which the field is present
	repetition  byte
	floats      *parquetNode // the repeated node, if the field is a list of 32-bit floats
}

// newNode consumes the elements of a column from a schema in depth-first order.
func (d *parquetDecoder) newNode(c *parquet.Column, schema *[]format.SchemaElement) *parquetNode {
	element := (*schema)[0]
	*schema = (*schema)[1:]
	n := &parquetNode{name: c.Name(), repeated: c.Repeated(), definition: byte(c.MaxDefinitionLevel()), repetition: byte(c.MaxRepetitionLevel())}
	first := len(d.leaves)
	if c.Leaf() {
		n.scalar = scalarOf(c.Type(), element)
		d.leaves = append(d.leaves, &cursor{present: n.definition})
	}
	for _, child := range c.Columns() {
		n.children = append(n.children, d.newNode(child, schema))
	}
	n.leaves = d.leaves[first:len(d.leaves):len(d.leaves)]
	if len(n.children) == 1 && n.children[0].repeated {
		switch inner := n.children[0]; logicalType(c.Type()).(type) {
		case *format.ListType: // older writers have no group around the element
			n.transparent, inner.transparent = true, len(inner.children) == 1 && inner.name != "array" && inner.name != n.name+"_tuple"
		case *format.MapType:
			n.isMap = len(inner.children) == 2
		}
	}
	if list, element := n.list(); element != nil && element.scalar.sqlType == "real" && c.Depth() == 1 {
		n.floats = list
	}
	return n
}

// list returns the repeated node and the leaf of a list of scalars, and nils for any other field.
func (n *parquetNode) list() (list, element *parquetNode) {
	if list = n; !n.repeated && n.transparent {
		list = n.children[0]
	}
	if element = list; list.transparent {
		element = list.children[0]
	}
	if !list.repeated || element.scalar.convert == nil || element.repetition != 1 {
		return nil, nil
	}
	return list, element
}

func (n *parquetNode) sqlType() string {
	switch _, element := n.list(); {
	case element == nil && n.scalar.convert != nil:
		return n.scalar.sqlType
	case element == nil:
		return "jsonb"
	case element.scalar.sqlType == "real":
		return "vector"
	default:
		return element.scalar.sqlType + "[]"
	}
}

// read returns the next value of a top-level field.
func (n *parquetNode) read() Value {
	switch {
	case n.floats != nil:
		return n.leaves[0].floats(n.floats.definition, !n.repeated && n.definition > 0)
	case n.scalar.convert != nil && !n.repeated:
		return n.readScalar()
	}
	text := n.appendJSON(nil)
	if string(text) == "null" {
		return Value{}
	}
	return Value{Kind: Nested, Text: string(text)}
}

func (n *parquetNode) readScalar() Value {
	if v, ok := n.leaves[0].take(); ok {
		return n.scalar.convert(v)
	}
	return Value{}
}

// absent consumes the field, and reports true, if it is null or an empty list.
func (n *parquetNode) absent() bool {
	if len(n.leaves) > 0 && n.leaves[0].defined() >= n.definition {
		return false
	}
	for _, c := range n.leaves {
		c.take()
	}
	return true
}

// each calls f for every element of a repeated field, and puts commas between what it appends.
func (n *parquetNode) each(dst []byte, f func([]byte) []byte) []byte {
	if n.absent() {
		return dst
	}
	for dst = f(dst); n.leaves[0].repeats(n.repetition); {
		dst = f(append(dst, ','))
	}
	return dst
}

func (n *parquetNode) appendJSON(dst []byte) []byte {
	if n.repeated {
		return append(n.each(append(dst, '['), n.appendPresent), ']')
	} else if n.absent() {
		return append(dst, "null"...)
	}
	return n.appendPresent(dst)
}

// appendPresent appends a field that is not null, or one element of a repeated field.
func (n *parquetNode) appendPresent(dst []byte) []byte {
	switch {
	case n.scalar.convert != nil:
		return n.readScalar().AppendJSON(dst)
	case n.transparent:
		return n.children[0].appendJSON(dst)
	case n.isMap:
		return append(n.children[0].each(append(dst, '{'), n.children[0].appendEntry), '}')
	}
	dst = append(dst, '{')
	for i, child := range n.children {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = child.appendJSON(append(types.AppendJSONString(dst, child.name), ':'))
	}
	return append(dst, '}')
}

// appendEntry appends a key of a map, as a string, and its value.
func (n *parquetNode) appendEntry(dst []byte) []byte {
	if key := n.children[0].appendJSON(nil); key[0] == '"' {
		dst = append(dst, key...)
	} else {
		dst = types.AppendJSONString(dst, string(key))
	}
	return n.children[1].appendJSON(append(dst, ':'))
}
