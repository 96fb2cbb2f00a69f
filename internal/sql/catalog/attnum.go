package catalog

// AttNum returns the number under which clients see the column with a stored number: columns that
// are Unnumbered do not count. Numbers below 1 are those of system columns and expressions.
func (r *Relation) AttNum(num int16) int16 {
	shown := num
	for i := 0; i < int(num) && i < len(r.Columns); i++ {
		if r.Columns[i].Unnumbered {
			shown--
		}
	}
	return shown
}

// StoredNum is the inverse of AttNum. A number beyond the last column stays beyond it.
func (r *Relation) StoredNum(attNum int) int {
	for i := 0; i < attNum && i < len(r.Columns); i++ {
		if r.Columns[i].Unnumbered {
			attNum++
		}
	}
	return attNum
}
