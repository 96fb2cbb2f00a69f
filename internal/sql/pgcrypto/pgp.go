package pgcrypto

import (
	"bytes"
	"cmp"
	"crypto"
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/ProtonMail/go-crypto/openpgp/s2k"

	"github.com/heliosdb/helios/types"
)

// pgpOptions are the options of pgp_sym_encrypt and pgp_sym_decrypt.
type pgpOptions struct {
	cipher        packet.CipherFunction
	compression   packet.CompressionAlgo
	level, rounds int
	crlf          bool
	unsupported   string // an option that encryption cannot honour
}

var errPGPArgument = types.Errorf("39000", "Illegal argument to function")

var pgpCiphers = map[string]packet.CipherFunction{
	"aes": packet.CipherAES128, "aes128": packet.CipherAES128, "aes192": packet.CipherAES192, "aes256": packet.CipherAES256,
}

func parsePGPOptions(list string) (*pgpOptions, error) {
	o := &pgpOptions{cipher: packet.CipherAES128, level: 6, rounds: 65536}
	for option := range strings.FieldsFuncSeq(strings.ToLower(strings.Join(strings.Fields(list), "")), func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(option, "=")
		n, err := strconv.Atoi(value)
		switch {
		case name == "cipher-algo" && pgpCiphers[value] != 0:
			o.cipher = pgpCiphers[value]
		case name == "compress-algo" && err == nil && n >= 0 && n <= 2:
			o.compression = packet.CompressionAlgo(n)
		case name == "compress-level" && err == nil && n >= 0 && n <= 9:
			o.level = n
		case name == "s2k-count" && n >= 1024 && n <= 65011712:
			o.rounds = n
		case name == "convert-crlf" && err == nil:
			o.crlf = n != 0
		case name == "unicode-mode" && err == nil: // text is always UTF-8
		case option == "disable-mdc=0", option == "s2k-mode=3", option == "sess-key=1", option == "s2k-digest-algo=sha256":
		case strings.Contains(" cipher-algo disable-mdc s2k-mode sess-key s2k-digest-algo s2k-cipher-algo ", " "+name+" "):
			o.unsupported = option
		default:
			return nil, errPGPArgument.WithDetail("Option %q is not valid.", option)
		}
	}
	return o, nil
}

// EncryptPGP encrypts data with a password. text marks the message as text rather than binary.
func EncryptPGP(data []byte, password, options string, text bool) ([]byte, error) {
	o, err := parsePGPOptions(options)
	switch {
	case err != nil:
		return nil, err
	case password == "":
		return nil, errPGPArgument.WithDetail("The password is empty.")
	case o.unsupported != "":
		return nil, types.Errorf("0A000", "PGP option %q is not supported", o.unsupported).
			WithHint("Messages are written with AES, an integrity check, and a session key that is protected by iterated SHA-256.")
	}
	config := &packet.Config{DefaultCipher: o.cipher, S2KConfig: &s2k.Config{S2KMode: s2k.IteratedSaltedS2K, Hash: crypto.SHA256, S2KCount: o.rounds}}
	var out bytes.Buffer
	key, err := packet.SerializeSymmetricKeyEncrypted(&out, []byte(password), config)
	if err != nil {
		return nil, err
	}
	w, err := packet.SerializeSymmetricallyEncrypted(&out, o.cipher, false, packet.CipherSuite{}, key, config)
	if err == nil && o.compression != packet.CompressionNone && o.level > 0 {
		w, err = packet.SerializeCompressed(w, o.compression, &packet.CompressionConfig{Level: o.level})
	}
	if err == nil {
		w, err = packet.SerializeLiteral(w, !text, "", 0)
	}
	if err != nil {
		return nil, err
	}
	if text && o.crlf {
		data = bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n"))
	}
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// plaintextBytesMax bounds what a compressed message may expand to.
const plaintextBytesMax = 256 << 20

// DecryptPGP is the inverse of EncryptPGP. With text it refuses a binary message.
func DecryptPGP(message []byte, password, options string, text bool) ([]byte, error) {
	o, err := parsePGPOptions(options)
	if err != nil {
		return nil, err
	}
	data, binary, err := readMessage(message, password)
	switch {
	case errors.Is(err, errAlgorithm):
		return nil, errAlgorithm
	case len(data) > plaintextBytesMax:
		return nil, types.Errorf("54000", "the decrypted message exceeds %d bytes", plaintextBytesMax)
	case err != nil: // one message for all causes, so that it is no oracle for the plaintext
		return nil, types.Errorf("39000", "Wrong key or corrupt data")
	case text && binary:
		return nil, types.Errorf("39000", "Not text data")
	case text && o.crlf:
		data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	}
	return data, nil
}

var errPacket = errors.New("unexpected packet")

var errAlgorithm = types.Errorf("0A000", "PGP messages that use MD5, Blowfish, CAST5 or Twofish are not supported").
	WithHint("Decrypt the message in PostgreSQL, and encrypt it again with the default options.")

// unreadable reports whether pgcrypto has a cipher, and the library cannot read its messages.
func unreadable(cipher packet.CipherFunction) bool {
	const blowfish, twofish = 4, 10
	return cipher == packet.CipherCAST5 || cipher == blowfish || cipher == twofish
}

// expect reads a packet of one type.
func expect[P packet.Packet](r io.Reader) (P, error) {
	read, err := packet.Read(r)
	p, ok := read.(P)
	if !ok {
		err = cmp.Or(err, errPacket)
	}
	return p, err
}

func readMessage(message []byte, password string) (data []byte, binary bool, err error) {
	// The key packet is short. Its key derivation must not be Argon2, whose cost the sender chooses.
	const cipherAt, derivationAt, digestAt, digestMD5 = 3, 4, 5, 1
	if len(message) <= digestAt || message[1] >= 192 || message[2] != 4 || message[derivationAt] > byte(s2k.IteratedSaltedS2K) ||
		message[0] != 0xC3 && message[0] != 0x8C {
		return nil, false, errPacket
	}
	if message[digestAt] == digestMD5 || unreadable(packet.CipherFunction(message[cipherAt])) {
		return nil, false, errAlgorithm
	}
	r := bytes.NewReader(message)
	keyPacket, err := expect[*packet.SymmetricKeyEncrypted](r)
	if err != nil {
		return nil, false, err
	}
	key, algorithm, err := keyPacket.Decrypt([]byte(password))
	if err != nil {
		return nil, false, err
	}
	encrypted, err := expect[*packet.SymmetricallyEncrypted](r)
	if err != nil {
		return nil, false, err
	}
	plain, err := encrypted.Decrypt(algorithm, key)
	if err != nil {
		return nil, false, err
	}
	inner, err := packet.Read(plain)
	if compressed, ok := inner.(*packet.Compressed); ok && err == nil {
		inner, err = packet.Read(compressed.Body)
	}
	literal, ok := inner.(*packet.LiteralData)
	if err != nil || !ok {
		return nil, false, cmp.Or(err, errPacket)
	}
	data, err = io.ReadAll(io.LimitReader(literal.Body, plaintextBytesMax+1))
	return data, literal.IsBinary, cmp.Or(err, plain.Close()) // Close checks the integrity
}

// Armor returns data in OpenPGP's ASCII armor, in PostgreSQL's lines of 76 characters.
func Armor(data []byte) (string, error) {
	var b strings.Builder
	w, err := armor.Encode(&b, "PGP MESSAGE", nil)
	if err != nil {
		return "", err
	}
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	head, rest, _ := strings.Cut(b.String(), "\n\n")
	checksum := strings.LastIndex(rest, "=")
	out := []string{head, ""}
	for body := strings.ReplaceAll(rest[:checksum], "\n", ""); body != ""; body = body[min(76, len(body)):] {
		out = append(out, body[:min(76, len(body))])
	}
	return strings.Join(append(out, rest[checksum:], ""), "\n"), err
}

// Dearmor is the inverse of Armor.
func Dearmor(text string) (data []byte, err error) {
	block, err := armor.Decode(strings.NewReader(text))
	if err == nil {
		data, err = io.ReadAll(block.Body)
	}
	if err != nil {
		return nil, types.Errorf("39000", "Corrupt ascii-armor")
	}
	return data, nil
}
