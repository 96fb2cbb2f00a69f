package difftest

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// step is one statement of a script and how it is run.
type step struct {
	line      int
	text      string
	copyData  string
	session   string
	start     bool
	finish    string // a session whose answer is awaited; text is empty then
	binary    bool
	describe  bool
	unordered bool
	extension string // that the whole script needs; of the first step
	params    []*string
	differs   map[string]string // by side: why
}

var (
	ordered = regexp.MustCompile(`(?i)\border\s+by\b`)
	copyIn  = regexp.MustCompile(`(?is)^\s*copy\b.*\bfrom\s+stdin\b`)
)

// sorted tells whether the order of the rows means something.
func (s *step) sorted() bool {
	return ordered.MatchString(s.text) && !s.unordered
}

// name is what the record calls the step: the statement in one line.
func (s *step) name() string {
	switch {
	case s.finish != "":
		return "--@ finish " + s.finish
	case s.start:
		return "--@ start " + strings.Join(strings.Fields(s.text), " ")
	}
	return strings.Join(strings.Fields(s.text), " ")
}

// readScript reads the steps of a script.
func readScript(path string) ([]*step, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 16<<20)
	var steps []*step
	session, number := "a", 0
	next := &step{}
	var text strings.Builder
	for lines.Scan() {
		number++
		line := lines.Text()
		if note, ok := strings.CutPrefix(line, "--@ "); ok {
			if err := next.note(strings.TrimSpace(note), &session); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, number, err)
			}
			if next.finish != "" {
				next.line = number
				steps = append(steps, next)
				next = &step{}
			}
			continue
		}
		if text.Len() == 0 {
			if t := strings.TrimSpace(line); t == "" || strings.HasPrefix(t, "--") {
				continue
			}
			next.line = number
		}
		text.WriteString(line + "\n")
		if !strings.HasSuffix(strings.TrimRight(line, " \t"), ";") {
			continue
		}
		next.text, next.session = strings.TrimSpace(text.String()), session
		text.Reset()
		if copyIn.MatchString(next.text) {
			for lines.Scan() {
				number++
				if lines.Text() == `\.` {
					break
				}
				next.copyData += lines.Text() + "\n"
			}
		}
		steps = append(steps, next)
		next = &step{}
	}
	if text.Len() > 0 {
		return nil, fmt.Errorf("%s: the last statement does not end with a semicolon", path)
	}
	return steps, lines.Err()
}

// note reads what stands behind "--@".
func (s *step) note(text string, session *string) error {
	word, rest, _ := strings.Cut(text, " ")
	switch word {
	case "session":
		*session = rest
	case "start":
		s.start = true
	case "finish":
		s.finish = rest
	case "binary":
		s.binary = true
	case "describe":
		s.describe = true
	case "unordered":
		s.unordered = true
	case "extension":
		s.extension = rest
	case "params":
		for p := range strings.SplitSeq(rest, " | ") {
			s.params = append(s.params, &p)
			if p == `\N` {
				s.params[len(s.params)-1] = nil
			}
		}
	case "differs:", "differs":
		who, why := []string{"shard", "cluster"}, rest
		if word == "differs" {
			side, reason, ok := strings.Cut(rest, ": ")
			if !ok {
				return fmt.Errorf("differs needs a reason: %q", text)
			}
			who, why = []string{side}, reason
		}
		if strings.TrimSpace(why) == "" {
			return fmt.Errorf("differs needs a reason")
		}
		if s.differs == nil {
			s.differs = map[string]string{}
		}
		for _, side := range who {
			s.differs[side] = why
		}
	default:
		return fmt.Errorf("unknown word %q", word)
	}
	return nil
}
