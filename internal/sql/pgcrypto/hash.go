// Package pgcrypto implements the functions of the extension pgcrypto over Go's cryptographic
// libraries: digests, password hashes, block ciphers and password-based OpenPGP.
package pgcrypto

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"strconv"
	"strings"

	"golang.org/x/crypto/blowfish" //lint:ignore SA1019 bcrypt is defined over Blowfish

	"github.com/heliosdb/helios/types"
)

var hashes = map[string]func() hash.Hash{
	"md5": md5.New, "sha1": sha1.New, "sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
	"sha3-224": func() hash.Hash { return sha3.New224() }, "sha3-256": func() hash.Hash { return sha3.New256() },
	"sha3-384": func() hash.Hash { return sha3.New384() }, "sha3-512": func() hash.Hash { return sha3.New512() },
}

// Hash returns the constructor of a hash algorithm.
func Hash(name string) (func() hash.Hash, error) {
	if h := hashes[strings.Replace(strings.ToLower(name), "sha-", "sha", 1)]; h != nil {
		return h, nil
	}
	return nil, types.Errorf("22023", "Cannot use \"%s\": No such hash algorithm", name).
		WithHint("Use md5, sha1, sha224, sha256, sha384, sha512, or sha3-224 to sha3-512.")
}

// RandomBytes returns n cryptographically strong random bytes.
func RandomBytes(n int) ([]byte, error) {
	if n < 1 || n > 1024 {
		return nil, types.Errorf("39000", "Length not in range")
	}
	b := make([]byte, n)
	_, err := rand.Read(b)
	return b, err
}

var bcryptEncoding = base64.NewEncoding("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789").WithPadding(base64.NoPadding)

var errDES = types.Errorf("0A000", "DES password hashes are not supported").WithHint("Use gen_salt('bf').")

// Salt returns a random salt for Crypt. rounds 0 selects the algorithm's default.
func Salt(algorithm string, rounds int) (string, error) {
	random, err := RandomBytes(16)
	switch algorithm = strings.ToLower(algorithm); {
	case algorithm == "des" || algorithm == "xdes":
		return "", errDES
	case algorithm == "md5":
		return "$1$" + bcryptEncoding.EncodeToString(random[:6]), err
	case algorithm != "bf":
		return "", types.Errorf("22023", "gen_salt: Unknown salt algorithm")
	case rounds == 0:
		rounds = 6
	case rounds < 4 || rounds > 31:
		return "", types.Errorf("22023", "gen_salt: Incorrect number of rounds")
	}
	return fmt.Sprintf("$2a$%02d$%s", rounds, bcryptEncoding.EncodeToString(random)), err
}

// Crypt hashes a password as crypt(3) does. salt is a result of Salt, or an earlier hash.
func Crypt(ctx context.Context, password, salt string) (string, error) {
	switch {
	case strings.HasPrefix(salt, "$1$"):
		own, _, _ := strings.Cut(salt[3:], "$")
		return md5Crypt(ctx, []byte(password), own[:min(len(own), 8)])
	case strings.HasPrefix(salt, "$2a$"):
		return bcrypt(ctx, password, salt)
	case len(salt) < 2:
		return "", errSalt
	}
	return "", errDES.WithDetail("A salt that begins with neither $2a$ nor $1$ selects DES.")
}

var errSalt = types.Errorf("22023", "invalid salt")

// bcrypt runs the key schedule of package blowfish itself, because package bcrypt accepts no salt
// and cannot be cancelled.
func bcrypt(ctx context.Context, password, setting string) (string, error) {
	const saltAt, saltEnd = len("$2a$06$"), len("$2a$06$") + 22
	if len(setting) < saltEnd || setting[saltAt-1] != '$' {
		return "", errSalt
	}
	cost, err := strconv.ParseUint(setting[4:6], 10, 8)
	salt, saltErr := bcryptEncoding.DecodeString(setting[saltAt:saltEnd])
	if err != nil || saltErr != nil || len(salt) != 16 || cost < 4 || cost > 31 {
		return "", errSalt
	}
	key := append([]byte(password), 0)
	c, err := blowfish.NewSaltedCipher(key, salt)
	if err != nil {
		return "", err
	}
	for range 1 << cost {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		blowfish.ExpandKey(key, c)
		blowfish.ExpandKey(salt, c)
	}
	text := []byte("OrpheanBeholderScryDoubt")
	for i := range 3 * 64 {
		block := text[i%3*blowfish.BlockSize:]
		c.Encrypt(block, block)
	}
	return setting[:saltAt] + bcryptEncoding.EncodeToString(salt) + bcryptEncoding.EncodeToString(text[:23]), nil
}
