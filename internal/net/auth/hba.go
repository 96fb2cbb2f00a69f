package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Method is how a client proves who it is.
type Method string

// Methods of rules.
const (
	MethodScram  Method = "scram-sha-256"
	MethodCert   Method = "cert" // by a client certificate whose common name is the user
	MethodTrust  Method = "trust"
	MethodReject Method = "reject"
)

// Rule is one line of a file of host-based rules: which clients it means, and how they come in.
type Rule struct {
	Line      int
	Type      string // "host", "hostssl" or "hostnossl"
	Databases []string
	Users     []string
	Address   string       // as written: "all" or a CIDR range
	Range     netip.Prefix // zero for "all"
	Method    Method
	// ClientCert is "", "verify-ca" (a certificate that the authority has signed, besides the
	// password) or "verify-full" (and with the user's name).
	ClientCert string
}

// Rules are the rules of a file in order; the first that means a client counts.
type Rules []Rule

// DefaultRules is the file that a new data directory gets.
const DefaultRules = `# Who may connect: the first line that means a client decides. The server reads this file
# when it starts, and again on SIGHUP or SELECT pg_reload_conf(); a file with a fault keeps
# the rules as they are. Clients from other machines must use TLS whatever stands here.
#
# TYPE     host, hostssl (TLS only) or hostnossl
# DATABASE all, sameuser, samerole, or names with commas between
# USER     all, names with commas between, or +role for its members
# ADDRESS  all, or a range such as 192.0.2.0/24
# METHOD   scram-sha-256, cert (a client certificate with the user's name), reject, or trust
#          (loopback ranges only); clientcert=verify-ca or verify-full behind scram-sha-256
#
# TYPE   DATABASE  USER  ADDRESS       METHOD
host     all       all   127.0.0.1/32  scram-sha-256
host     all       all   ::1/128       scram-sha-256
hostssl  all       all   all           scram-sha-256
`

// rulesMax bounds the size of a file of rules, bytes.
const rulesMax = 1 << 20

// RuleLine is a line of a file of rules that is one, or would be but for Fault.
type RuleLine struct {
	Rule
	Fault error
}

// ReadRules reads the lines of a file of host-based rules in the form of pg_hba.conf.
func ReadRules(text []byte) []RuleLine {
	var out []RuleLine
	for i, line := range strings.Split(string(text[:min(len(text), rulesMax)]), "\n") {
		words, err := ruleWords(line)
		if err == nil && len(words) == 0 {
			continue
		}
		l := RuleLine{Fault: err}
		if err == nil {
			l.Rule, l.Fault = parseRule(words)
		}
		l.Line = i + 1
		out = append(out, l)
	}
	return out
}

// ParseRules reads a whole file of rules; name is for messages. The error joins one for each
// faulty line.
func ParseRules(name string, text []byte) (Rules, error) {
	if len(text) > rulesMax {
		return nil, fmt.Errorf("%s: the file has more than %d bytes", name, rulesMax)
	}
	var rules Rules
	var faults []error
	for _, l := range ReadRules(text) {
		if l.Fault != nil {
			faults = append(faults, fmt.Errorf("%s:%d: %w", name, l.Line, l.Fault))
		}
		rules = append(rules, l.Rule)
	}
	if len(rules) == 0 {
		return nil, fmt.Errorf("%s: the file has no rules, so no client could connect", name)
	}
	return rules, errors.Join(faults...)
}

// ruleWords splits a line at white space; words may be in double quotes, # begins a comment,
// and a comma joins words to one field.
func ruleWords(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	inWord, inQuotes := false, false
	end := func() {
		if inWord {
			words = append(words, word.String())
			word.Reset()
			inWord = false
		}
	}
	for _, c := range strings.TrimSuffix(line, "\r") {
		switch {
		case c == '"':
			inQuotes, inWord = !inQuotes, true
			word.WriteRune(c)
		case inQuotes:
			word.WriteRune(c)
		case c == '#':
			end()
			return words, nil
		case c == ' ' || c == '\t':
			end()
		default:
			inWord = true
			word.WriteRune(c)
		}
	}
	if inQuotes {
		return nil, errors.New("unterminated quoted name")
	}
	end()
	return words, nil
}

func parseRule(words []string) (r Rule, err error) {
	if len(words) < 5 {
		return r, errors.New("a rule needs five fields: type, database, user, address and method")
	}
	switch r.Type = words[0]; r.Type {
	case "host", "hostssl", "hostnossl":
	case "local":
		return r, errors.New("type local: Unix-domain sockets are not supported")
	default:
		return r, fmt.Errorf("type %q: must be host, hostssl or hostnossl", r.Type)
	}
	if r.Databases, err = ruleNames("database", words[1], "replication"); err != nil {
		return r, err
	}
	if r.Users, err = ruleNames("user", words[2]); err != nil {
		return r, err
	}
	if r.Address = words[3]; r.Address != "all" {
		if r.Range, err = netip.ParsePrefix(r.Address); err != nil {
			return r, fmt.Errorf("address %q: must be all, or a CIDR range such as 192.0.2.0/24", r.Address)
		}
		if r.Range != r.Range.Masked() {
			return r, fmt.Errorf("address %q: has bits set to the right of the mask", r.Address)
		}
	}
	if err := r.method(words[4]); err != nil {
		return r, err
	}
	for _, option := range words[5:] {
		if err := r.option(option); err != nil {
			return r, err
		}
	}
	return r, nil
}

// ruleNames splits a field of names; words are those that have a meaning that is not here.
func ruleNames(what, field string, words ...string) ([]string, error) {
	var out []string
	for name := range strings.SplitSeq(field, ",") {
		switch {
		case name == "" || name == `""` || name == "+":
			return nil, fmt.Errorf("%s %q: an empty name", what, field)
		case name[0] == '@' || name[0] == '/':
			return nil, fmt.Errorf("%s %q: files and patterns of names are not supported", what, name)
		case slices.Contains(words, name):
			return nil, fmt.Errorf("%s %q is not supported", what, name)
		}
		out = append(out, name)
	}
	return out, nil
}

func (r *Rule) method(word string) error {
	switch r.Method = Method(word); r.Method {
	case MethodScram, MethodReject:
	case MethodCert:
		if r.Type != "hostssl" {
			return errors.New("method cert needs type hostssl")
		}
	case MethodTrust:
		loopback := r.Range.IsValid() && r.Range.Addr().IsLoopback() && (r.Range.Addr().Is6() || r.Range.Bits() >= 8)
		if !loopback || r.Range.Addr().Is6() && r.Range.Bits() != 128 {
			return errors.New("method trust is allowed only for loopback ranges, such as 127.0.0.1/32")
		}
	case "md5", "password", "peer", "ident", "gss", "sspi", "pam", "ldap", "radius", "bsd":
		return fmt.Errorf("method %s is not supported: use scram-sha-256, cert, reject or trust", word)
	default:
		return fmt.Errorf("method %q: must be scram-sha-256, cert, reject or trust", word)
	}
	return nil
}

func (r *Rule) option(word string) error {
	name, value, _ := strings.Cut(word, "=")
	switch {
	case name != "clientcert":
		return fmt.Errorf("option %q is not supported", name)
	case r.Type != "hostssl":
		return errors.New("clientcert needs type hostssl")
	case value != "verify-ca" && value != "verify-full":
		return fmt.Errorf("clientcert %q: must be verify-ca or verify-full", value)
	case r.Method == MethodCert && value != "verify-full":
		return errors.New("method cert implies clientcert=verify-full")
	}
	r.ClientCert = value
	return nil
}

// Client is who asks to come in.
type Client struct {
	Database, User string
	Address        netip.Addr
	Encrypted      bool
	// Member tells whether User is a member of a role.
	Member func(role string) bool
}

// Match finds the first rule that means a client.
func (rules Rules) Match(c Client) (Rule, bool) {
	for _, r := range rules {
		if r.means(c) {
			return r, true
		}
	}
	return Rule{}, false
}

func (r *Rule) means(c Client) bool {
	switch {
	case r.Type == "hostssl" && !c.Encrypted, r.Type == "hostnossl" && c.Encrypted:
		return false
	case r.Range.IsValid() && !r.Range.Contains(c.Address.Unmap().WithZone("")): // no range has a zone
		return false
	}
	database := slices.ContainsFunc(r.Databases, func(name string) bool {
		switch name {
		case "all":
			return true
		case "sameuser":
			return c.Database == c.User
		case "samerole", "samegroup":
			return c.Member(c.Database)
		}
		return unquoted(name) == c.Database
	})
	return database && slices.ContainsFunc(r.Users, func(name string) bool {
		if group, ok := strings.CutPrefix(name, "+"); ok {
			return c.Member(unquoted(group))
		}
		return name == "all" || unquoted(name) == c.User
	})
}

// unquoted is a name without its quotes, which keep it from being a key word.
func unquoted(name string) string { return strings.ReplaceAll(name, `"`, "") }
