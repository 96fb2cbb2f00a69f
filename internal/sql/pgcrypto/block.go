package pgcrypto

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Cipher is a keyed cipher of the functions encrypt and decrypt.
type Cipher struct {
	block        cipher.Block
	iv           []byte
	chained, pad bool
}

// NewCipher returns the cipher for a specification such as aes-cbc/pad:pkcs. Like PostgreSQL it pads
// the key and the initialization vector with zeros.
func NewCipher(spec string, key, iv []byte) (*Cipher, error) {
	name, padding, padded := strings.Cut(strings.ToLower(spec), "/")
	algorithm, mode, _ := strings.Cut(name, "-")
	if slices.Contains([]string{"bf", "blowfish", "des", "3des", "des3", "cast5"}, algorithm) {
		return nil, types.Errorf("0A000", "cipher %q is not supported", algorithm).WithHint("Use aes.")
	}
	if algorithm != "aes" && algorithm != "rijndael" || mode != "" && mode != "cbc" && mode != "ecb" ||
		padded && padding != "pad:pkcs" && padding != "pad:none" {
		return nil, types.Errorf("22023", "Cannot use \"%s\": No such cipher algorithm", spec)
	}
	fitted := make([]byte, min(max(16, (len(key)+7)/8*8), 32))
	copy(fitted, key)
	block, err := aes.NewCipher(fitted)
	c := &Cipher{block: block, iv: make([]byte, aes.BlockSize), chained: mode != "ecb", pad: padding != "pad:none"}
	copy(c.iv, iv)
	return c, err
}

// Encrypt returns the ciphertext of data.
func (c *Cipher) Encrypt(data []byte) ([]byte, error) {
	out := slices.Clone(data)
	if n := aes.BlockSize - len(data)%aes.BlockSize; c.pad {
		out = append(out, bytes.Repeat([]byte{byte(n)}, n)...)
	} else if n != aes.BlockSize {
		return nil, types.Errorf("39000", "encrypt error: Encryption failed").WithDetail("Without padding, the data must be a multiple of 16 bytes.")
	}
	c.apply(out, cipher.NewCBCEncrypter, c.block.Encrypt)
	return out, nil
}

// Decrypt is the inverse of Encrypt.
func (c *Cipher) Decrypt(data []byte) ([]byte, error) {
	failed := types.Errorf("39000", "decrypt error: Decryption failed")
	if len(data)%aes.BlockSize != 0 || c.pad && len(data) == 0 {
		return nil, failed
	}
	out := slices.Clone(data)
	if c.apply(out, cipher.NewCBCDecrypter, c.block.Decrypt); !c.pad {
		return out, nil
	}
	n := int(out[len(out)-1])
	if n == 0 || n > aes.BlockSize || !bytes.HasSuffix(out, bytes.Repeat([]byte{byte(n)}, n)) {
		return nil, failed
	}
	return out[:len(out)-n], nil
}

func (c *Cipher) apply(data []byte, chain func(cipher.Block, []byte) cipher.BlockMode, single func(dst, src []byte)) {
	if c.chained {
		chain(c.block, c.iv).CryptBlocks(data, data)
		return
	}
	for block := range slices.Chunk(data, aes.BlockSize) {
		single(block, block)
	}
}
