package datafile

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/parquet-go/parquet-go"

	"github.com/heliosdb/helios/types"
)

// cursor walks the entries of a leaf column. An entry has two levels, and a value if its definition
// level is the highest. After an error, all entries read as null.
type cursor struct {
	present byte // the highest definition level
	pages   parquet.Pages
	err     error

	page                    parquet.Page
	repetition, definitions []byte // empty if all are 0
	at, entries             int
	values                  parquet.ValueReader
	pending                 []parquet.Value // entries read from values, from at
	room                    []parquet.Value
	numbers                 []float32 // the page's remaining values, in a column that floats reads
	decoded                 []float32
	length                  int // of the last list
}

// advance reports whether there is another entry, and reads its page.
func (c *cursor) advance() bool {
	for c.at == c.entries && c.pages != nil && c.err == nil {
		if c.page != nil {
			parquet.Release(c.page)
		}
		var err error
		if c.page, err = c.pages.ReadPage(); err != nil {
			if c.err = c.pages.Close(); err != io.EOF {
				c.err = err
			}
			c.page, c.pages = nil, nil
			break
		}
		c.repetition, c.definitions = c.page.RepetitionLevels(), c.page.DefinitionLevels()
		c.at, c.entries, c.values, c.pending, c.numbers = 0, int(c.page.NumValues()), nil, nil, nil
	}
	return c.at < c.entries && c.err == nil
}

// require is advance for an entry that must exist.
func (c *cursor) require() bool {
	if !c.advance() && c.err == nil {
		c.err = errors.New("a column ends before its row group does")
	}
	return c.err == nil
}

// defined returns the next entry's definition level.
func (c *cursor) defined() byte {
	if !c.require() || len(c.definitions) == 0 {
		return 0
	}
	return c.definitions[c.at]
}

// repeats reports whether the next entry continues the list at a repetition level.
func (c *cursor) repeats(level byte) bool { return c.advance() && c.repetition[c.at] == level }

// take consumes an entry. Its value is valid until the cursor is used again.
func (c *cursor) take() (v parquet.Value, present bool) {
	present = c.defined() == c.present
	if c.err != nil {
		return v, false
	}
	if len(c.pending) == 0 {
		if c.values == nil {
			c.values = c.page.Values()
		}
		if c.room == nil {
			c.room = make([]parquet.Value, 256)
		}
		n, err := c.values.ReadValues(c.room)
		if n == 0 {
			c.err = errors.Join(errors.New("a page has too few values"), err)
			return v, false
		}
		c.pending = c.room[:n]
	}
	v, c.pending = c.pending[0], c.pending[1:]
	c.at++
	return v, present
}

// floats consumes a list of floats, whose elements exist from a definition level. It copies runs of
// values out of the page. A list with a null element is returned as JSON.
func (c *cursor) floats(element byte, nullable bool) Value {
	if level := c.defined(); c.err != nil {
		return Value{}
	} else if level < element {
		if c.at++; nullable && level == 0 {
			return Value{}
		}
		return Value{Kind: Floats}
	}
	list := newFloats(c.length)
	var nulls []int
	for more := true; more; more = c.repeats(1) {
		if c.definitions[c.at] != c.present {
			nulls, list = append(nulls, len(list)), append(list, 0)
			c.at++
			continue
		}
		end := c.at + 1
		for end < c.entries && c.repetition[end] == 1 && c.definitions[end] == c.present {
			end++
		}
		if c.numbers == nil {
			c.numbers = c.pageFloats()
		}
		list, c.numbers, c.at = append(list, c.numbers[:end-c.at:len(c.numbers)]...), c.numbers[end-c.at:], end
	}
	if c.length = len(list); nulls != nil {
		return listWithNulls(list, nulls)
	}
	return Value{Kind: Floats, Floats: list}
}

// pageFloats returns the values of a page of FLOAT or FLOAT16.
func (c *cursor) pageFloats() []float32 {
	data, dictionary := c.page.Data(), c.page.Dictionary()
	c.decoded = c.decoded[:0]
	switch half := c.page.Type().Kind() != parquet.Float; {
	case dictionary != nil && half:
		for _, i := range data.Int32() {
			c.decoded = append(c.decoded, halfFloat(dictionary.Index(i).ByteArray()))
		}
	case dictionary != nil:
		table := dictionary.Page().Data()
		values := table.Float()
		for _, i := range data.Int32() {
			c.decoded = append(c.decoded, values[i])
		}
	case half:
		for raw, _ := data.FixedLenByteArray(); len(raw) > 0; raw = raw[2:] {
			c.decoded = append(c.decoded, halfFloat(raw))
		}
	default:
		return data.Float()
	}
	return c.decoded
}

func halfFloat(raw []byte) float32 { return types.HalfFloat(binary.LittleEndian.Uint16(raw)) }

func listWithNulls(list []float32, nulls []int) Value {
	text := []byte("[")
	for i, x := range list {
		v := floatValue(float64(x), 32)
		if len(nulls) > 0 && nulls[0] == i {
			v, nulls = Value{}, nulls[1:]
		}
		text = append(v.AppendJSON(text), ',')
	}
	text[len(text)-1] = ']'
	return Value{Kind: Nested, Text: string(text)}
}
