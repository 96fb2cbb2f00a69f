package types

// AppendEmptied appends a copy of a stored row in which the values of some variable-length types are
// empty. Those can no longer be decoded; all others can. columns may end before the row does.
func AppendEmptied(dst, src []byte, columns []Type, emptied func(Type) bool) ([]byte, error) {
	if len(src) == 0 || src[0] != rowVersion {
		return nil, errRow
	}
	r := storedReader{b: src[1:]}
	count := min(r.uvarint(), 1<<20)
	nulls := r.take((count + 7) / 8)
	for i := 0; i < min(int(count), len(columns)) && !r.fail; i++ {
		if nulls[i/8]>>(i%8)&1 != 0 {
			continue
		}
		before := src[:len(src)-len(r.b)]
		if r.skip(columns[i]); emptied(columns[i]) {
			dst, src = append(append(dst, before...), 0), r.b
		}
	}
	if r.fail {
		return nil, errRow
	}
	return append(dst, src...), nil
}
