// Package conninfo removes and adds the passwords of libpq connection strings.
package conninfo

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	pair     = regexp.MustCompile(`(?s)^\s*(\w+)\s*=\s*('(?:[^'\\]|\\.)*'|(?:[^\s'\\]|\\.)(?:[^\s\\]|\\.)*|$)`)
	location = regexp.MustCompile(`(?s)^(postgres(?:ql)?://)(?:([^:/]*)(?::[^/]*)?(@))?([^?]*)\??(.*)$`)
)

// WithoutPassword returns a URL or a list of key=value pairs without its password and sslpassword.
// It drops whatever it cannot parse.
func WithoutPassword(text string) string {
	if m := location.FindStringSubmatch(text); m != nil {
		params := slices.DeleteFunc(strings.Split(m[5], "&"), func(p string) bool {
			key, _, _ := strings.Cut(p, "=")
			key, err := url.QueryUnescape(key)
			return err != nil || strings.HasSuffix(key, "password")
		})
		return strings.TrimSuffix(m[1]+m[2]+m[3]+m[4]+"?"+strings.Join(params, "&"), "?")
	}
	var kept []string
	for m := pair.FindStringSubmatch(text); m != nil; m = pair.FindStringSubmatch(text) {
		if text = text[len(m[0]):]; !strings.HasSuffix(strings.ToLower(m[1]), "password") {
			kept = append(kept, m[1]+"="+m[2])
		}
	}
	return strings.Join(kept, " ")
}

// WithLogin adds a user and a password, which a client may have taken from its environment, so
// that a server can use the connection string too.
func WithLogin(text, user, password string) string {
	if !location.MatchString(text) {
		quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
		return text + " user='" + quote(user) + "' password='" + quote(password) + "'"
	}
	separator := "?"
	if text = strings.TrimRight(text, "?&"); strings.Contains(text, "?") {
		separator = "&"
	}
	return text + separator + strings.ReplaceAll(url.Values{"user": {user}, "password": {password}}.Encode(), "+", "%20")
}
