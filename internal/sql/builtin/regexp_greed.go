package builtin

import (
	"regexp"
	"strings"
)

// greed is the length that PostgreSQL prefers for the match of a whole expression: that of its first quantifier.
type greed uint8

const (
	indifferent greed = iota
	greedy
	frugal
)

// greedToken matches an escape, a class, a parenthesis with its flags, a quantifier or a character of RE2's syntax.
var greedToken = regexp.MustCompile(`(?s)\\[xpP]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]|` +
	`\(\?[A-Za-z-]*[:)]|(?:[*+?]|\{\d+(?:,\d*)?\})\??|.`)

// greedScan reads a pattern as it was written, since Go's parser rewrites alternatives and counts.
type greedScan struct {
	tokens  []string
	choices int // quantifiers and alternatives so far
}

// greedOf returns the greed of a valid pattern, and how many choices it has.
func greedOf(pattern string) (g greed, choices int) {
	s := &greedScan{tokens: greedToken.FindAllString(pattern, -1)}
	g = s.group()
	return g, s.choices
}

// group reads up to a closing parenthesis.
func (s *greedScan) group() (first greed) {
	alternatives := false
	for len(s.tokens) > 0 {
		token, atom := s.tokens[0], indifferent
		s.tokens = s.tokens[1:]
		if token == ")" {
			break
		} else if token == "|" {
			alternatives, s.choices = true, s.choices+1
		} else if token[0] == '(' && !strings.HasSuffix(token, ")") {
			atom = s.group()
		}
		if atom = s.quantified(atom); first == indifferent {
			first = atom
		}
	}
	if alternatives {
		return greedy
	}
	return first
}

// quantified returns the greed of an atom with the quantifier that may follow it.
func (s *greedScan) quantified(atom greed) greed {
	if len(s.tokens) == 0 || !strings.Contains("*+?{", s.tokens[0][:1]) || s.tokens[0] == "{" {
		return atom
	}
	q := s.tokens[0]
	if s.tokens = s.tokens[1:]; q[0] == '{' && !strings.Contains(q, ",") {
		return atom
	}
	if s.choices++; len(q) > 1 && strings.HasSuffix(q, "?") {
		return frugal
	}
	return greedy
}
