package builtin

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"math/bits"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

func byteaFuncs() map[string]evalFunc {
	length := plain(func(a []types.Value) types.Value { return types.Int(int64(len(a[0].AsBytes()))) })
	digest := func(f func(b []byte) []byte) evalFunc {
		return plain(func(a []types.Value) types.Value { return types.Bytes(f(a[0].AsBytes())) })
	}
	cut := func(left, right bool) evalFunc {
		return plain(func(a []types.Value) types.Value {
			var set [256]bool
			for _, b := range a[1].AsBytes() {
				set[b] = true
			}
			s := a[0].AsBytes()
			for left && len(s) > 0 && set[s[0]] {
				s = s[1:]
			}
			for right && len(s) > 0 && set[s[len(s)-1]] {
				s = s[:len(s)-1]
			}
			return types.Bytes(s)
		})
	}
	return map[string]evalFunc{
		"length(bytea)": length, "octet_length(bytea)": length,
		"bit_length(bytea)": plain(func(a []types.Value) types.Value { return types.Int(int64(8 * len(a[0].AsBytes()))) }),
		"byteacat": func(_ *Context, a []types.Value) (types.Value, error) {
			joined := bytes.Join([][]byte{a[0].AsBytes(), a[1].AsBytes()}, nil)
			return types.Bytes(joined), checkSize(int64(len(joined)))
		},
		"substr(bytea,int4)": substringBytes, "substr(bytea,int4,int4)": substringBytes,
		"substring(bytea,int4)": substringBytes, "substring(bytea,int4,int4)": substringBytes,
		"position(bytea,bytea)": plain(func(a []types.Value) types.Value {
			return types.Int(int64(bytes.Index(a[0].AsBytes(), a[1].AsBytes()) + 1))
		}),
		"btrim(bytea,bytea)": cut(true, true), "ltrim(bytea,bytea)": cut(true, false), "rtrim(bytea,bytea)": cut(false, true),
		"get_byte": getByte, "set_byte": setByte, "get_bit(bytea,int8)": getBit, "set_bit(bytea,int8,int4)": setBit, "overlay(bytea,bytea,int4)": overlayBytes, "overlay(bytea,bytea,int4,int4)": overlayBytes,
		"bit_count(bytea)": plain(func(a []types.Value) types.Value {
			n := 0
			for _, b := range a[0].AsBytes() {
				n += bits.OnesCount8(b)
			}
			return types.Int(int64(n))
		}),
		"sha224": digest(func(b []byte) []byte { s := sha256.Sum224(b); return s[:] }),
		"sha256": digest(func(b []byte) []byte { s := sha256.Sum256(b); return s[:] }),
		"sha384": digest(func(b []byte) []byte { s := sha512.Sum384(b); return s[:] }),
		"sha512": digest(func(b []byte) []byte { s := sha512.Sum512(b); return s[:] }),
		"encode": encodeBytes, "decode": decodeText,
		"convert_from": func(_ *Context, a []types.Value) (types.Value, error) {
			if err := onlyUTF8(a[1].AsText()); err != nil {
				return types.Null, err
			}
			s := string(a[0].AsBytes())
			return types.Text(s), types.CheckUTF8(s)
		},
		"convert_to": func(_ *Context, a []types.Value) (types.Value, error) {
			return types.Bytes([]byte(a[0].AsText())), onlyUTF8(a[1].AsText())
		},
	}
}

func onlyUTF8(encoding string) error {
	switch strings.ToLower(strings.ReplaceAll(encoding, "-", "")) {
	case "utf8", "unicode":
		return nil
	}
	return types.Errorf("0A000", "encoding \"%s\" is not supported", encoding).WithHint("Helios stores text in UTF8 only.")
}

func substringBytes(_ *Context, a []types.Value) (types.Value, error) {
	b, start := a[0].AsBytes(), a[1].AsInt()-1
	end := int64(len(b))
	if len(a) > 2 {
		if a[2].AsInt() < 0 {
			return types.Null, errSubstring
		}
		end = min(end, start+a[2].AsInt())
	}
	start = min(max(start, 0), int64(len(b)))
	return types.Bytes(b[start:max(start, end)]), nil
}

func byteIndex(b []byte, i int64, bits int64) error {
	if last := int64(len(b))*bits - 1; i < 0 || i > last {
		return types.Errorf("2202E", "index %d out of valid range, 0..%d", i, last)
	}
	return nil
}

func getByte(_ *Context, a []types.Value) (types.Value, error) {
	b, i := a[0].AsBytes(), a[1].AsInt()
	if err := byteIndex(b, i, 1); err != nil {
		return types.Null, err
	}
	return types.Int(int64(b[i])), nil
}

func setByte(_ *Context, a []types.Value) (types.Value, error) {
	b, i := bytes.Clone(a[0].AsBytes()), a[1].AsInt()
	if err := byteIndex(b, i, 1); err != nil {
		return types.Null, err
	}
	b[i] = byte(a[2].AsInt())
	return types.Bytes(b), nil
}

func getBit(_ *Context, a []types.Value) (types.Value, error) {
	b, i := a[0].AsBytes(), a[1].AsInt()
	if err := byteIndex(b, i, 8); err != nil {
		return types.Null, err
	}
	return types.Int(int64(b[i/8] >> (i % 8) & 1)), nil
}

func setBit(_ *Context, a []types.Value) (types.Value, error) {
	b, i, bit := bytes.Clone(a[0].AsBytes()), a[1].AsInt(), a[2].AsInt()
	if err := byteIndex(b, i, 8); err != nil {
		return types.Null, err
	}
	if bit != 0 && bit != 1 {
		return types.Null, errNewBit
	}
	b[i/8] = b[i/8]&^(1<<(i%8)) | byte(bit)<<(i%8)
	return types.Bytes(b), nil
}

var errNewBit = types.Errorf("22023", "new bit must be 0 or 1")

func overlayBytes(_ *Context, a []types.Value) (types.Value, error) {
	b, by := a[0].AsBytes(), a[1].AsBytes()
	start, end, err := overlaid(a, int64(len(by)))
	if err != nil {
		return types.Null, err
	}
	size := int64(len(b))
	return types.Bytes(slices.Concat(b[:min(start, size)], by, b[min(max(end, 0), size):])), nil
}

func encodeBytes(_ *Context, a []types.Value) (types.Value, error) {
	b := a[0].AsBytes()
	switch strings.ToLower(a[1].AsText()) {
	case "hex":
		return types.Text(hex.EncodeToString(b)), nil
	case "escape":
		return types.Text(escapeBytes(b)), nil
	case "base64":
		text := base64.StdEncoding.EncodeToString(b)
		var lines []string
		for len(text) > 76 {
			lines, text = append(lines, text[:76]), text[76:]
		}
		return types.Text(strings.Join(append(lines, text), "\n")), nil
	}
	return types.Null, types.Errorf("22023", "unrecognized encoding: \"%s\"", a[1].AsText())
}

// escapeBytes is encode(…, 'escape'): only zero bytes, bytes above 127 and backslashes are escaped.
func escapeBytes(b []byte) string {
	var out []byte
	for _, c := range b {
		switch {
		case c == 0 || c > 0x7f:
			out = append(out, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		case c == '\\':
			out = append(out, '\\', '\\')
		default:
			out = append(out, c)
		}
	}
	return string(out)
}

func decodeText(_ *Context, a []types.Value) (types.Value, error) {
	s := a[0].AsText()
	switch strings.ToLower(a[1].AsText()) {
	case "hex":
		b, err := types.DecodeHex(s)
		return types.Bytes(b), err
	case "escape":
		return types.ParseText(types.T(types.ByteaOID), strings.TrimPrefix(s, `\x`), nil)
	case "base64":
		packed := strings.Join(strings.Fields(s), "")
		b, err := base64.StdEncoding.DecodeString(packed)
		if err != nil {
			return types.Null, types.Errorf("22023", "invalid base64 end sequence").
				WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
		}
		return types.Bytes(b), nil
	}
	return types.Null, types.Errorf("22023", "unrecognized encoding: \"%s\"", a[1].AsText())
}
