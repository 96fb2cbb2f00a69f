package fuzzy

import "strings"

const doubleLength = 4

// DoubleMetaphone returns the primary and the alternate code of a word, by Lawrence Philips's second algorithm.
func DoubleMetaphone(word string) (primary, alternate string) {
	w := doubleSpelling{spelling: spelling{text: upper(word) + "     "}, last: len(word) - 1}
	w.slavic = strings.ContainsAny(w.text, "WK") || strings.Contains(w.text, "CZ")
	if w.begins("GN", "KN", "PN", "WR", "PS") {
		w.at++
	} else if w.begins("X") {
		primary, alternate, w.at = "S", "S", 1
	}
	for w.at <= w.last && min(len(primary), len(alternate)) < doubleLength {
		s := w.next()
		primary, alternate, w.at = primary+s.primary, alternate+s.alternate, w.at+s.letters
	}
	return primary[:min(len(primary), doubleLength)], alternate[:min(len(alternate), doubleLength)]
}

// doubleSpelling is a word with blanks behind it.
type doubleSpelling struct {
	spelling
	last   int  // the position of its last character
	slavic bool // or Germanic
}

// sounds is what some letters add to both codes.
type sounds struct {
	primary, alternate string
	letters            int
}

func both(code string, letters int) sounds { return sounds{code, code, letters} }

func (w doubleSpelling) vowel(offset int) bool { return w.in(offset, "AEIOUY") }
func (w doubleSpelling) germanic() bool        { return w.begins("VAN ", "VON ", "SCH") }

// absorbing returns 2 if the next letter is one of a set, and else 1.
func (w doubleSpelling) absorbing(set string) int {
	if w.in(1, set) {
		return 2
	}
	return 1
}

var plainSounds = map[byte]string{'B': "P", 'F': "F", 'K': "K", 'N': "N", 'Q': "K", 'V': "F"}

func (w doubleSpelling) next() sounds {
	switch c := w.char(0); c {
	case 'A', 'E', 'I', 'O', 'U', 'Y':
		return both(unless(w.at > 0, "A"), 1)
	case 'B', 'F', 'K', 'N', 'Q', 'V':
		return both(plainSounds[c], w.absorbing(string(c)))
	case 'C':
		return w.c()
	case 'D':
		return w.d()
	case 'G':
		return w.g()
	case 'H':
		if (w.at == 0 || w.vowel(-1)) && w.vowel(1) {
			return both("H", 2)
		}
	case 'J':
		return w.j()
	case 'L':
		return w.l()
	case 'M':
		if w.has(-1, "UMB") && (w.at+1 == w.last || w.has(2, "ER")) {
			return both("M", 2)
		}
		return both("M", w.absorbing("M"))
	case 'P':
		if w.has(1, "H") {
			return both("F", 2)
		}
		return both("P", w.absorbing("PB"))
	case 'R':
		french := w.at == w.last && !w.slavic && w.has(-2, "IE") && !w.has(-4, "ME", "MA")
		return sounds{unless(french, "R"), "R", w.absorbing("R")}
	case 'S':
		return w.s()
	case 'T':
		return w.t()
	case 'W':
		return w.w()
	case 'X':
		french := w.at == w.last && w.has(-2, "AU", "OU")
		return both(unless(french, "KS"), w.absorbing("CX"))
	case 'Z':
		return w.z()
	case 0xC7: // Ç and Ñ in Latin-1, whose bytes PostgreSQL looks for in any encoding
		return both("S", 1)
	case 0xD1:
		return both("N", 1)
	}
	return both("", 1)
}

func (w doubleSpelling) c() sounds {
	hardAch := w.at > 1 && !w.vowel(-2) && w.has(-1, "ACH")
	switch {
	case hardAch && (!w.in(2, "IE") || w.has(-2, "BACHER", "MACHER")), w.has(0, "CHIA"):
		return both("K", 2)
	case w.at == 0 && w.has(0, "CAESAR"):
		return both("S", 2)
	case w.has(0, "CH"):
		return w.ch()
	case w.has(0, "CZ") && !w.has(-2, "WICZ"):
		return sounds{"S", "X", 2}
	case w.has(1, "CIA"):
		return both("X", 3)
	case w.has(0, "CC") && !(w.at == 1 && w.begins("M")):
		return w.cc()
	case w.in(1, "KGQ"):
		return both("K", 2)
	case w.has(0, "CIO", "CIE", "CIA"):
		return sounds{"S", "X", 2}
	case w.in(1, frontVowels):
		return both("S", 2)
	case w.has(1, " C", " Q", " G"):
		return both("K", 3)
	case w.has(1, "CE", "CI"):
		return both("K", 1)
	}
	return both("K", w.absorbing("C"))
}

func (w doubleSpelling) cc() sounds {
	switch {
	case !w.in(2, "IEH") || w.has(2, "HU"):
		return both("K", 2)
	case w.at == 1 && w.begins("A"), w.has(-1, "UCCEE", "UCCES"):
		return both("KS", 3)
	}
	return both("X", 3)
}

func (w doubleSpelling) ch() sounds {
	greek := w.at == 0 && w.has(1, "HARAC", "HARIS", "HOR", "HYM", "HIA", "HEM") && !w.begins("CHORE")
	beforeConsonant := (w.at == 0 || w.in(-1, "AOUE")) && w.in(2, "LRNMBHFVW ")
	switch {
	case w.at > 0 && w.has(0, "CHAE"):
		return sounds{"K", "X", 2}
	case greek, w.germanic(), w.has(-2, "ORCHES", "ARCHIT", "ORCHID"), w.in(2, "TS"), beforeConsonant, w.begins("MC"):
		return both("K", 2)
	case w.at > 0:
		return sounds{"X", "K", 2}
	}
	return both("X", 2)
}

func (w doubleSpelling) d() sounds {
	switch {
	case w.has(1, "G") && w.in(2, frontVowels):
		return both("J", 3)
	case w.has(1, "G"):
		return both("TK", 2)
	}
	return both("T", w.absorbing("TD"))
}

func (w doubleSpelling) g() sounds {
	hardWord := w.begins("DANGER", "RANGER", "MANGER") || w.in(-1, "EI") || w.has(-1, "RGY", "OGY")
	switch {
	case w.has(1, "H"):
		return w.gh()
	case w.has(1, "N") && w.slavic:
		return both("KN", 2)
	case w.has(1, "N") && w.at == 1 && w.vowel(-1):
		return sounds{"KN", "N", 2}
	case w.has(1, "NEY"):
		return both("KN", 2)
	case w.has(1, "N"):
		return sounds{"N", "KN", 2}
	case w.has(1, "LI") && !w.slavic:
		return sounds{"KL", "L", 2}
	case w.at == 0 && w.has(1, "Y", "ES", "EP", "EB", "EL", "EY", "IB", "IL", "IN", "IE", "EI", "ER"), w.has(1, "ER", "Y") && !hardWord:
		return sounds{"K", "J", 2}
	case !w.in(1, frontVowels) && !w.has(-1, "AGGI", "OGGI"):
		return both("K", w.absorbing("G"))
	case w.germanic(), w.has(1, "ET"):
		return both("K", 2)
	case w.has(1, "IER "):
		return both("J", 2)
	}
	return sounds{"J", "K", 2}
}

func (w doubleSpelling) gh() sounds {
	switch {
	case w.at == 0 && w.has(2, "I"):
		return both("J", 2)
	case !w.vowel(-1):
		return both("K", 2)
	case w.in(-2, "BHD"), w.in(-3, "BHD"), w.in(-4, "BH"):
		return both("", 2)
	case w.has(-1, "U") && w.in(-3, "CGLRT"):
		return both("F", 2)
	}
	return both(unless(w.has(-1, "I"), "K"), 2)
}

func (w doubleSpelling) j() sounds {
	letters := w.absorbing("J")
	switch {
	case w.at == 0 && w.has(0, "JOSE "), w.begins("SAN "):
		return both("H", 1)
	case w.has(0, "JOSE"):
		return sounds{"J", "H", 1}
	case w.at == 0:
		return sounds{"J", "A", letters}
	case w.vowel(-1) && !w.slavic && w.in(1, "AO"):
		return sounds{"J", "H", letters}
	case w.at == w.last:
		return sounds{"J", "", letters}
	}
	return both(unless(w.in(1, "LTKSNMBZ") || w.in(-1, "SKL"), "J"), letters)
}

func (w doubleSpelling) l() sounds {
	end := w.last - w.at
	spanishEnd := w.has(end-1, "AS", "OS") || w.in(end, "AO")
	spanish := end == 2 && w.has(-1, "ILLO", "ILLA", "ALLE") || spanishEnd && w.has(-1, "ALLE")
	return sounds{"L", unless(spanish, "L"), w.absorbing("L")}
}

func (w doubleSpelling) s() sounds {
	switch {
	case w.has(-1, "ISL", "YSL"):
		return both("", 1)
	case w.at == 0 && w.has(0, "SUGAR"):
		return sounds{"X", "S", 1}
	case w.has(1, "HEIM", "HOEK", "HOLM", "HOLZ"):
		return both("S", 2)
	case w.has(1, "H"):
		return both("X", 2)
	case w.has(1, "IO", "IA") && w.slavic:
		return both("S", 3)
	case w.has(1, "IO", "IA"):
		return sounds{"S", "X", 3}
	case w.at == 0 && w.in(1, "MNLW"), w.has(1, "Z"):
		return sounds{"S", "X", w.absorbing("Z")}
	case w.has(1, "C"):
		return w.sc()
	}
	french := w.at == w.last && w.has(-2, "AI", "OI")
	return sounds{unless(french, "S"), "S", w.absorbing("S")}
}

func (w doubleSpelling) sc() sounds {
	switch {
	case w.in(2, frontVowels):
		return both("S", 3)
	case !w.has(2, "H"), w.has(3, "OO", "UY", "ED", "EM"):
		return both("SK", 3)
	case w.has(3, "ER", "EN"):
		return sounds{"X", "SK", 3}
	case w.at == 0 && !w.vowel(3) && !w.has(3, "W"):
		return sounds{"X", "S", 3}
	}
	return both("X", 3)
}

func (w doubleSpelling) t() sounds {
	switch {
	case w.has(1, "ION", "IA", "CH"):
		return both("X", 3)
	case !w.has(1, "H", "TH"):
		return both("T", w.absorbing("TD"))
	case w.has(2, "OM", "AM"), w.germanic():
		return both("T", 2)
	}
	return sounds{"0", "T", 2}
}

func (w doubleSpelling) w() sounds {
	s := both("", 1)
	switch {
	case w.has(1, "R"):
		return both("R", 2)
	case w.at == 0 && w.vowel(1):
		s = sounds{"A", "F", 1}
	case w.at == 0 && w.has(1, "H"):
		s = both("A", 1)
	}
	switch {
	case w.at == w.last && w.vowel(-1), w.has(-1, "EWSKI", "EWSKY", "OWSKI", "OWSKY"), w.begins("SCH"):
		s.alternate += "F"
	case w.has(1, "ICZ", "ITZ"):
		s = sounds{s.primary + "TS", s.alternate + "FX", 4}
	}
	return s
}

func (w doubleSpelling) z() sounds {
	switch {
	case w.has(1, "H"):
		return both("J", 2)
	case w.has(1, "ZO", "ZI", "ZA"), w.slavic && w.at > 0 && !w.has(-1, "T"):
		return sounds{"S", "TS", w.absorbing("Z")}
	}
	return both("S", w.absorbing("Z"))
}
