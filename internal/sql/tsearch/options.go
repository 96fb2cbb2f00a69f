package tsearch

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// HeadlineOptions are the options of ts_headline.
type HeadlineOptions struct {
	minWords, maxWords, shortWord, maxFragments int
	startSel, stopSel, delimiter                string
	highlightAll                                bool
}

// ParseHeadlineOptions parses a list of name=value pairs. Omitted options have their defaults.
func ParseHeadlineOptions(list string) (*HeadlineOptions, error) {
	o := &HeadlineOptions{minWords: 15, maxWords: 35, shortWord: 3, startSel: "<b>", stopSel: "</b>", delimiter: " ... "}
	separator := func(r rune) bool { return r == ',' || isSpace(r) }
	for rest := strings.TrimLeftFunc(list, separator); rest != ""; rest = strings.TrimLeftFunc(rest, separator) {
		name, after, ok := cutOptionWord(rest, func(r rune) bool { return r == '=' || isSpace(r) })
		after, assigns := strings.CutPrefix(strings.TrimLeftFunc(after, isSpace), "=")
		value, after, given := cutOptionWord(strings.TrimLeftFunc(after, isSpace), separator)
		if !ok || !assigns || !given {
			return nil, types.Errorf("42601", "invalid parameter list format: \"%s\"", list)
		}
		if err := o.set(name, value); err != nil {
			return nil, err
		}
		rest = after
	}
	return o, o.check()
}

// cutOptionWord splits off a bare word, or a quoted one in which doubled quotes stand for one.
func cutOptionWord(text string, ends func(rune) bool) (word, rest string, ok bool) {
	if strings.HasPrefix(text, "E'") {
		text = text[1:]
	}
	if text == "" {
		return "", "", false
	}
	quote := text[0]
	if quote != '"' && quote != '\'' {
		end := (&scanner{text: text}).skip(1, func(r rune) bool { return !ends(r) })
		return text[:end], text[end:], true
	}
	var b []byte
	for i := 1; i < len(text); i++ {
		c := text[i]
		if (c == quote || c == '\\' && quote == '\'') && i+1 < len(text) && text[i+1] == c {
			i++
		} else if c == quote {
			return string(b), text[i+1:], true
		}
		b = append(b, c)
	}
	return "", "", false
}

func (o *HeadlineOptions) set(name, value string) error {
	number := func(field *int) error {
		v, err := types.ParseText(types.T(types.Int4OID), value, nil)
		*field = int(v.AsInt())
		return err
	}
	switch strings.ToLower(name) {
	case "minwords":
		return number(&o.minWords)
	case "maxwords":
		return number(&o.maxWords)
	case "shortword":
		return number(&o.shortWord)
	case "maxfragments":
		return number(&o.maxFragments)
	case "startsel":
		o.startSel = value
	case "stopsel":
		o.stopSel = value
	case "fragmentdelimiter":
		o.delimiter = value
	case "highlightall":
		o.highlightAll = slices.Contains([]string{"1", "on", "true", "t", "y", "yes"}, strings.ToLower(value))
	default:
		return types.Errorf("22023", "unrecognized headline parameter: \"%s\"", name)
	}
	return nil
}

func (o *HeadlineOptions) check() error {
	const markBytesMax = 1<<15 - 1
	switch {
	case max(len(o.startSel), len(o.stopSel), len(o.delimiter)) > markBytesMax:
		return types.Errorf("22023", "StartSel, StopSel and FragmentDelimiter must be at most %d bytes long", markBytesMax)
	case o.highlightAll:
	case o.minWords >= o.maxWords:
		return types.Errorf("22023", "MinWords should be less than MaxWords")
	case o.minWords <= 0:
		return types.Errorf("22023", "MinWords should be positive")
	case o.shortWord < 0:
		return types.Errorf("22023", "ShortWord should be >= 0")
	case o.maxFragments < 0:
		return types.Errorf("22023", "MaxFragments should be >= 0")
	}
	return nil
}
