package pgcrypto

import (
	"context"
	"crypto/md5"
	"slices"
)

// md5Crypt computes a hash of the scheme $1$. It hashes the password about 2,000 times, so it has to
// stop when ctx is done, which the libraries for it cannot.
func md5Crypt(ctx context.Context, password []byte, salt string) (string, error) {
	const rounds = 1000
	h, seasoning := md5.New(), []byte(salt)
	write := func(parts ...[]byte) {
		for _, p := range parts {
			h.Write(p)
		}
	}
	write(password, seasoning, password)
	sum := h.Sum(nil)
	h.Reset()
	write(password, []byte("$1$"), seasoning)
	for n := len(password); n > 0; n -= md5.Size {
		write(sum[:min(n, md5.Size)])
	}
	for n := len(password); n > 0; n >>= 1 {
		write([2][]byte{password[:1], {0}}[n&1])
	}
	sum = h.Sum(sum[:0])
	for round := range rounds {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		ends := [2][]byte{sum, password}
		h.Reset()
		write(ends[round&1])
		if round%3 != 0 {
			write(seasoning)
		}
		if round%7 != 0 {
			write(password)
		}
		write(ends[1-round&1])
		sum = h.Sum(sum[:0])
	}
	return "$1$" + salt + "$" + encodeMD5Crypt(sum), nil
}

// encodeMD5Crypt prints a digest in groups of up to three bytes, each from its lowest six bits on.
func encodeMD5Crypt(sum []byte) string {
	const digits = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	var out []byte
	for group := range slices.Chunk([]int{0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5, 11}, 3) {
		bits := 0
		for _, i := range group {
			bits = bits<<8 | int(sum[i])
		}
		for range len(group) + 1 {
			out, bits = append(out, digits[bits&63]), bits>>6
		}
	}
	return string(out)
}
