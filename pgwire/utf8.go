package pgwire

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// validText checks that strings from the client are UTF-8; its error is a *types.Error.
func validText(texts ...string) error {
	for _, s := range texts {
		if !utf8.ValidString(s) {
			return badBytes([]byte(s))
		}
	}
	return nil
}

// validBytes checks a value in text format: UTF-8 without zero bytes.
func validBytes(b []byte) error {
	for _, x := range b {
		if x == 0 {
			return badBytes(b)
		}
	}
	if !utf8.Valid(b) {
		return badBytes(b)
	}
	return nil
}

// badBytes names the first bytes that are not UTF-8, as PostgreSQL does.
func badBytes(b []byte) error {
	if i := bytes.IndexByte(b, 0); i >= 0 && utf8.Valid(b[:i]) { // the zero byte comes first
		b = b[:i+1]
	}
	return types.CheckUTF8(string(b))
}

// hexBytes prints bytes as PostgreSQL's errors do: 0xc3 0xa4.
func hexBytes(b []byte) string {
	return fmt.Sprintf("% #x", b)
}
