package builtin

import "github.com/heliosdb/helios/types"

// Bulk is an Accumulator that can be told of many rows at once, with the outcome of an Add
// for each. Which of its methods may be called is up to the type of the argument.
type Bulk interface {
	// AddInts adds n integers that are not NULL and whose sum is sum.
	AddInts(sum, n int64) error
	// AddFloats adds the floats at rows of a column, which are not NULL, in this order.
	AddFloats(column []float64, rows []int32) error
}

func (c *counter) AddInts(_, n int64) error {
	c.n += n
	return nil
}

func (c *counter) AddFloats(_ []float64, rows []int32) error {
	c.n += int64(len(rows))
	return nil
}

func (s *summing) AddInts(sum, n int64) error {
	s.seen = s.seen || n > 0
	return s.add(nil, types.Int(sum))
}

func (s *summing) AddFloats(column []float64, rows []int32) error {
	s.seen = s.seen || len(rows) > 0
	return addFloats(s.adder, column, rows)
}

func (g *averaging) AddInts(sum, n int64) error {
	g.n += n
	return g.add(nil, types.Int(sum))
}

func (g *averaging) AddFloats(column []float64, rows []int32) error {
	g.n += int64(len(rows))
	return addFloats(g.adder, column, rows)
}

// addFloats adds to a sum of floats, one after the other: their order decides the last digits.
func addFloats(to adder, column []float64, rows []int32) error {
	s, ok := to.(*floatSum)
	if !ok || s.narrow {
		for _, i := range rows {
			if err := to.add(nil, types.Float(column[i])); err != nil {
				return err
			}
		}
		return nil
	}
	total := s.total
	for _, i := range rows {
		total += column[i]
	}
	if isInf(total) { // by an infinite value, or is it too much?
		for _, i := range rows {
			if err := s.add(nil, types.Float(column[i])); err != nil {
				return err
			}
		}
		return nil
	}
	s.total = total
	return nil
}
