package fuzzy

const (
	vowels      = "AEIOU"
	frontVowels = "EIY"
)

// Metaphone returns the code of a word, by Lawrence Philips's first algorithm. It stops once the code has limit characters.
func Metaphone(word string, limit int) string {
	s := spelling{text: fromFirstLetter(upper(word))}
	code, skipped := s.initialSound()
	for s.at = skipped; s.at < len(s.text) && len(code) < limit; s.at++ {
		if c := s.char(0); !isLetter(c) || c == s.char(-1) && c != 'C' {
			continue
		}
		sound, skipped := s.sound()
		code, s.at = code+sound, s.at+skipped
	}
	return code[:min(len(code), limit)]
}

// initialSound returns the code of a beginning that has a rule of its own, and its length.
func (s spelling) initialSound() (code string, length int) {
	switch {
	case s.has(0, "AE", "GN", "KN", "PN", "WR", "WH"):
		return s.text[1:2], 2
	case s.has(0, "W") && s.in(1, vowels):
		return "W", 2
	case s.has(0, "X"):
		return "S", 1
	case s.in(0, vowels):
		return s.text[:1], 1
	}
	return "", 0
}

// sound returns the code of the current letter, and how many of the following ones belong to it.
func (s spelling) sound() (code string, skipped int) {
	switch c := s.char(0); c {
	case 'B':
		return unless(s.has(-1, "M"), "B"), 0
	case 'C':
		return s.soundOfC()
	case 'D':
		if s.has(1, "G") && s.in(2, frontVowels) {
			return "J", 1
		}
		return "T", 0
	case 'G':
		return s.soundOfG()
	case 'H':
		return unless(!s.in(1, vowels) || s.in(-1, "CGPST"), "H"), 0
	case 'K':
		return unless(s.has(-1, "C"), "K"), 0
	case 'P':
		if s.has(1, "H") {
			return "F", 0
		}
		return "P", 0
	case 'S', 'T':
		return s.sibilant()
	case 'W', 'Y':
		return unless(!s.in(1, vowels), string(c)), 0
	case 'F', 'J', 'L', 'M', 'N', 'R':
		return string(c), 0
	default:
		return replaced[c], 0
	}
}

var replaced = map[byte]string{'Q': "K", 'V': "F", 'X': "KS", 'Z': "S"}

func unless(silent bool, code string) string {
	if silent {
		return ""
	}
	return code
}

func (s spelling) soundOfC() (code string, skipped int) {
	switch {
	case s.has(1, "IA"):
		return "X", 1
	case s.in(1, frontVowels):
		return unless(s.has(-1, "S"), "S"), 0
	case s.has(1, "HR"), s.has(-1, "SCH"):
		return "K", 1
	case s.has(1, "H"):
		return "X", 1
	}
	return "K", 0
}

func (s spelling) soundOfG() (code string, skipped int) {
	switch {
	case s.has(1, "H"):
		if s.in(-3, "BDH") || s.has(-4, "H") {
			return "", 0
		}
		return "F", 1
	case s.has(1, "N"):
		return unless(!isLetter(s.char(2)) || s.has(2, "ED"), "K"), 0
	case s.in(1, frontVowels) && !s.has(-1, "G"):
		return "J", 0
	}
	return "K", 0
}

func (s spelling) sibilant() (code string, skipped int) {
	switch {
	case s.has(1, "IO", "IA"):
		return "X", 0
	case s.has(0, "SH"):
		return "X", 1
	case s.has(0, "SCHW"):
		return "X", 2
	case s.has(0, "TH"):
		return "0", 1
	}
	return string(s.char(0)), 0
}
