package tsearch

import "strings"

// scanAddress emits an email address, a URL with its host and path, or a host, if one begins at the
// current offset.
func (s *scanner) scanAddress() bool {
	if s.pos < s.noHostBefore {
		return false
	}
	end, run := s.labels(s.pos)
	if s.at(run) == '@' {
		if domain := s.host(run + 1); domain != 0 {
			s.emit(email, domain)
			return true
		}
	}
	if end == 0 {
		s.noHostBefore = run
		return false
	}
	path := end
	if s.at(end) == '/' && s.is(end+1, isURLChar) {
		path = s.skip(end, isURLChar)
		s.out = append(s.out, Token{url, s.text[s.pos:path]})
	}
	if s.emit(host, end); path > end {
		s.emit(urlPath, path)
	}
	return true
}

// labels reads runs of ASCII letters and digits that are joined by dots, hyphens or underscores,
// up to run. hostEnd is the end of the last one that can be a top-level domain, with its port.
func (s *scanner) labels(i int) (hostEnd, run int) {
	for dotted := false; ; i++ {
		start, letters := i, s.skip(i, isASCIILetter)
		if i = s.skip(letters, isASCIIAlnum); dotted && i == letters && i-start >= 2 {
			hostEnd = i
		}
		if !oneOf(rune(s.at(i)), ".-_") || !s.is(i+1, isASCIIAlnum) {
			break
		}
		dotted = s.at(i) == '.'
	}
	if hostEnd == i && s.at(i) == ':' && s.is(i+1, isDigit) {
		hostEnd = s.skip(i+1, isDigit)
	}
	return hostEnd, i
}

// host reads the domain of an email address.
func (s *scanner) host(i int) int {
	if digits := s.skip(i, isDigit); !s.is(i, isASCIIAlnum) || digits > i && s.exponent(digits) != 0 {
		return 0
	}
	end, _ := s.labels(i)
	return end
}

func isURLChar(r rune) bool { return r > ' ' && r < 0x7F && !oneOf(r, "\"<>\\^`{|}") }

func isFileChar(r rune) bool { return isASCIIAlnum(r) || r == '_' }

// path reads the longest file path from i.
func (s *scanner) path(i int) (end int) {
	if i < s.noPathBefore && !s.is(i, isFileChar) {
		return 0
	}
	if s.at(i) == '/' {
		i++
	} else if s.at(i) == '.' && s.at(i+1) != '.' && s.at(i+1) != '/' {
		return 0
	}
	for ; ; i++ { // one component each time
		switch {
		case s.at(i) == '.' && s.at(i+1) == '.':
			if i += 2; i == len(s.text) || s.at(i) == '/' || s.is(i, isSpace) {
				end = i
			}
		case s.at(i) == '.' || s.at(i) == '~':
			if i++; s.is(i, isFileChar) {
				i = s.fileName(i)
				end = i
			}
		case s.is(i, isFileChar):
			i = s.fileName(i)
			end = i
		default:
			return s.endPath(end, i)
		}
		if s.at(i) != '/' {
			return s.endPath(end, i)
		}
	}
}

func (s *scanner) endPath(end, read int) int {
	if end == 0 {
		s.noPathBefore = read - 2 // a path can begin with the last characters read
	}
	return end
}

func (s *scanner) fileName(i int) int {
	for s.is(i, isFileChar) || s.at(i) == '-' || s.at(i) == '.' && s.is(i+1, isFileChar) {
		i++
	}
	return i
}

func isNameStart(r rune) bool { return isASCIILetter(r) || r == ':' || r == '_' }
func isNameChar(r rune) bool  { return isAlnum(r) || oneOf(r, ":_.-") }

// entity reads what follows the ampersand of an XML entity.
func (s *scanner) entity(i int) int {
	class := isNameChar
	switch {
	case s.at(i) == '#' && s.at(i+1)|0x20 == 'x':
		i, class = i+2, func(r rune) bool { return oneOf(r, "0123456789abcdefABCDEF") }
	case s.at(i) == '#':
		i, class = i+1, isDigit
	case !s.is(i, isNameStart):
		return 0
	}
	if end := s.skip(i, class); end > i && s.at(end) == ';' {
		return end + 1
	}
	return 0
}

// tag reads what follows the < of an XML tag, comment or declaration.
func (s *scanner) tag(i int) int {
	switch rest := s.text[i:]; {
	case strings.HasPrefix(rest, "!--"):
		if !s.noCommentEnd {
			if n := strings.Index(rest[3:], "-->"); n >= 0 {
				return i + n + 6
			}
		}
		s.noCommentEnd = true
		return 0
	case strings.HasPrefix(rest, "!D"), strings.HasPrefix(rest, "!d"), strings.HasPrefix(rest, "?x"):
		return s.attributes(i + 2)
	case s.at(i) == '/' && s.is(i+1, isASCIILetter), s.is(i, isNameStart):
	default:
		return 0
	}
	end := s.skip(i+1, isNameChar)
	if s.at(end) == '/' && s.at(end+1) == '>' {
		return end + 2
	}
	if s.at(end) != '>' && !s.is(end, isSpace) {
		return 0
	}
	switch strings.ToLower(s.text[i:end]) {
	case "script", "style":
		s.inScript = true
	case "/script", "/style":
		s.inScript = false
	}
	return s.attributes(end)
}

// attributes reads the rest of a tag.
func (s *scanner) attributes(i int) int {
	for ; ; i++ {
		i = s.skip(i, func(r rune) bool { return isASCIIAlnum(r) || isSpace(r) || oneOf(r, "=-_#/:.&?%~") })
		quote := s.at(i)
		if quote == '>' {
			return i + 1
		}
		if quote != '\'' && quote != '"' {
			return 0
		}
		for i++; s.at(i) != quote; i++ {
			if s.at(i) == '\\' {
				i++
			}
			if i >= len(s.text) {
				return 0
			}
		}
	}
}
