package builtin

import (
	"crypto/hmac"

	"github.com/heliosdb/helios/internal/sql/pgcrypto"
	"github.com/heliosdb/helios/types"
)

func bytesResult(b []byte, err error) (types.Value, error) { return types.Bytes(b), err }

func textResult(s string, err error) (types.Value, error) { return types.Text(s), err }

// cryptoFuncs are the functions of pgcrypto.
func cryptoFuncs() map[string]evalFunc {
	return map[string]evalFunc{
		"digest": digest, "hmac": digest,
		"encrypt": blockCipher((*pgcrypto.Cipher).Encrypt), "encrypt_iv": blockCipher((*pgcrypto.Cipher).Encrypt),
		"decrypt": blockCipher((*pgcrypto.Cipher).Decrypt), "decrypt_iv": blockCipher((*pgcrypto.Cipher).Decrypt),
		"pgp_sym_encrypt": pgp(pgcrypto.EncryptPGP, true), "pgp_sym_encrypt_bytea": pgp(pgcrypto.EncryptPGP, false),
		"pgp_sym_decrypt_bytea": pgp(pgcrypto.DecryptPGP, false),
		"pgp_sym_decrypt": func(ctx *Context, a []types.Value) (types.Value, error) {
			v, err := pgp(pgcrypto.DecryptPGP, true)(ctx, a)
			if err != nil {
				return types.Null, err
			}
			return types.Text(v.AsText()), types.CheckUTF8(v.AsText())
		},
		"armor(bytea)": func(_ *Context, a []types.Value) (types.Value, error) {
			return textResult(pgcrypto.Armor(a[0].AsBytes()))
		},
		"dearmor":          onText(func(s string) (types.Value, error) { return bytesResult(pgcrypto.Dearmor(s)) }),
		"gen_random_bytes": onInt(func(n int64) (types.Value, error) { return bytesResult(pgcrypto.RandomBytes(int(n))) }),
		"gen_salt(text)":   onText(func(s string) (types.Value, error) { return textResult(pgcrypto.Salt(s, 0)) }),
		"gen_salt(text,int4)": func(_ *Context, a []types.Value) (types.Value, error) {
			return textResult(pgcrypto.Salt(a[0].AsText(), int(a[1].AsInt())))
		},
		"crypt": func(ctx *Context, a []types.Value) (types.Value, error) {
			return textResult(pgcrypto.Crypt(ctx.context(), a[0].AsText(), a[1].AsText()))
		},
	}
}

// digest takes data, for an HMAC a key, and the algorithm.
func digest(_ *Context, a []types.Value) (types.Value, error) {
	algorithm, err := pgcrypto.Hash(a[len(a)-1].AsText())
	if err != nil {
		return types.Null, err
	}
	h := algorithm()
	if len(a) == 3 {
		h = hmac.New(algorithm, a[1].AsBytes())
	}
	h.Write(a[0].AsBytes())
	return types.Bytes(h.Sum(nil)), nil
}

// blockCipher adapts a direction to the arguments data, key, [iv,] algorithm.
func blockCipher(apply func(*pgcrypto.Cipher, []byte) ([]byte, error)) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		var iv []byte
		if len(a) == 4 {
			iv = a[2].AsBytes()
		}
		c, err := pgcrypto.NewCipher(a[len(a)-1].AsText(), a[1].AsBytes(), iv)
		if err != nil {
			return types.Null, err
		}
		return bytesResult(apply(c, a[0].AsBytes()))
	}
}

// pgp adapts a direction to the arguments data, password [, options].
func pgp(apply func(data []byte, password, options string, text bool) ([]byte, error), text bool) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		options := ""
		if len(a) > 2 {
			options = a[2].AsText()
		}
		return bytesResult(apply(a[0].AsBytes(), a[1].AsText(), options, text))
	}
}
