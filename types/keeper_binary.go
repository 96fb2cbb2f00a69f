package types

// ParseBinary is [ParseBinary] for bytes that AppendBinary has written in another process of the cluster. It does not
// normalize jsonb again, and short values share the keeper's memory.
func (k *Keeper) ParseBinary(t Type, b []byte) (Value, error) {
	switch {
	case t.OID == TextOID, t.OID == VarcharOID:
		v := k.Keep(Bytes(b))
		v.kind = KindText
		return v, CheckUTF8(v.AsText())
	case t.OID == JSONBOID && len(b) > 1 && b[0] == 1:
		return JSONB(k.Keep(Bytes(b[1:])).AsText()), nil
	case t.OID == ByteaOID && len(b) > 0, t.OID == UUIDOID && len(b) == 16:
		return k.Keep(Bytes(b)), nil
	}
	return ParseBinary(t, b)
}
