package types

// The geometric types, with PostgreSQL's OIDs, and those of ltree and cube, with Helios's own.
const (
	PointOID     OID = 600
	LsegOID      OID = 601
	PathOID      OID = 602
	BoxOID       OID = 603
	PolygonOID   OID = 604
	LineOID      OID = 628
	CircleOID    OID = 718
	LtreeOID     OID = 15500
	LqueryOID    OID = 15502
	LtxtqueryOID OID = 15504
	CubeOID      OID = 15700
)

// packedCodec converts the values of a type that is held as KindBytes in a layout of its own.
// docs/format/row.md describes the layouts.
type packedCodec interface {
	parseText(oid OID, s string, set *Settings) (Value, error)
	appendText(dst []byte, oid OID, v Value, set *Settings) []byte
	parseBinary(oid OID, b []byte) (Value, error)
	appendBinary(dst []byte, oid OID, v Value) []byte
}

// codecOf returns nil for a type without a packedCodec.
func codecOf(oid OID) packedCodec {
	switch {
	case oid < PointOID:
	case IsGeometric(oid):
		return geometryCodec{}
	case oid == LtreeOID, oid == LqueryOID, oid == LtxtqueryOID:
		return ltreeCodec{}
	case oid == CubeOID:
		return cubeCodec{}
	case RangeElem(oid) != 0, oid == AnyRangeOID:
		return rangeCodec{}
	case RangeOf(oid) != 0, oid == AnyMultirangeOID:
		return multirangeCodec{}
	}
	return nil
}

// isPseudoRange reports whether a type has values to print, but none to read.
func isPseudoRange(oid OID) bool { return oid == AnyRangeOID || oid == AnyMultirangeOID }
