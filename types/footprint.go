package types

// ValueBytes is the size of a Value in memory.
const ValueBytes = 24

// Footprint estimates the bytes of memory that a value points at.
func Footprint(v Value) int64 {
	switch v.Kind() {
	case KindText, KindCIText, KindJSONB:
		return int64(len(v.AsText()))
	case KindBytes:
		return int64(len(v.held()))
	case KindVector:
		return int64(4 * len(v.AsVector()))
	case KindSparse:
		return int64(80 + 8*len(v.AsSparse().Values))
	case KindNumeric:
		return 56
	case KindInterval:
		return 16
	case KindArray:
		a := v.AsArray()
		if info := Lookup(a.Elem); info != nil && info.ByVal {
			return 80 + ValueBytes*int64(len(a.Elems))
		}
		return 80 + footprints(a.Elems)
	case KindRecord:
		return ValueBytes + footprints(v.AsRecord())
	}
	return 0
}

func footprints(values []Value) int64 {
	n := ValueBytes * int64(len(values))
	for _, v := range values {
		n += Footprint(v)
	}
	return n
}

// arrayElemsMax is the number of integers in the 64 MiB that one value may have.
const arrayElemsMax = 1 << 24

// CheckArraySize returns 54000 if an array cannot have so many elements.
func CheckArraySize(elems int64) error {
	if elems > arrayElemsMax {
		return Errorf("54000", "array size exceeds the maximum allowed (%d)", arrayElemsMax)
	}
	return nil
}
