package trigram

import "hash/crc32"

// Checksum is PostgreSQL's legacy CRC-32, which shifts in the opposite
// direction from the standard one whose table it uses.
func Checksum(chars string) uint32 {
	crc := ^uint32(0)
	for _, c := range []byte(chars) {
		crc = crc32.IEEETable[byte(crc>>24)^c] ^ crc<<8
	}
	return ^crc
}

// abbreviate makes a trigram of characters that take more than three bytes.
func abbreviate(chars string) Trigram {
	crc := Checksum(chars)
	return Trigram{byte(crc), byte(crc >> 8), byte(crc >> 16)}
}
