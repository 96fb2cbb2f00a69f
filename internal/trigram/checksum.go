package trigram

import "hash/crc32"

// checksum abbreviates characters by PostgreSQL's legacy CRC-32, which shifts in the opposite
// direction from the standard one whose table it uses.
func checksum(chars string) Trigram {
	crc := ^uint32(0)
	for _, c := range []byte(chars) {
		crc = crc32.IEEETable[byte(crc>>24)^c] ^ crc<<8
	}
	crc = ^crc
	return Trigram{byte(crc), byte(crc >> 8), byte(crc >> 16)}
}
