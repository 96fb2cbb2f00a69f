package auth

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestRules(t *testing.T) {
	rules, err := ParseRules("hba.conf", []byte(`
# the first that means a client decides
host    all            eve            all             reject
hostssl app,"all"      ann,+"Readers" 192.0.2.0/24    scram-sha-256 clientcert=verify-ca
hostssl sameuser       all            2001:db8::/32   cert   # by certificate
host    samerole       all            198.51.100.7/32 scram-sha-256
hostnossl all          bob            10.0.0.0/8      scram-sha-256
host    all            all            127.0.0.0/8     trust
host    all            all            fe80::/10       reject
`))
	if err != nil {
		t.Fatal(err)
	}
	members := map[string]string{"cat": "Readers", "dan": "app"}
	for _, c := range []struct {
		database, user, address string
		encrypted               bool
		want                    string
	}{
		{"app", "eve", "127.0.0.1", true, "3 reject"},
		{"app", "ann", "192.0.2.9", true, "4 scram-sha-256"},
		{"app", "ann", "192.0.2.9", false, "none"},
		{"app", "ann", "::ffff:192.0.2.9", true, "4 scram-sha-256"},
		{"all", "cat", "192.0.2.9", true, "4 scram-sha-256"},
		{"other", "cat", "192.0.2.9", true, "none"},
		{"app", "fay", "192.0.2.9", true, "none"},
		{"gil", "gil", "2001:db8::1", true, "5 cert"},
		{"app", "gil", "2001:db8::1", true, "none"},
		{"app", "dan", "198.51.100.7", false, "6 scram-sha-256"},
		{"app", "gil", "198.51.100.7", false, "none"},
		{"app", "bob", "10.1.2.3", false, "7 scram-sha-256"},
		{"app", "bob", "10.1.2.3", true, "none"},
		{"app", "bob", "127.1.2.3", true, "8 trust"},
		{"app", "bob", "::1", true, "none"},
		{"app", "bob", "fe80::1%eth0", true, "9 reject"},
	} {
		r, ok := rules.Match(Client{
			Database: c.database, User: c.user, Address: netip.MustParseAddr(c.address), Encrypted: c.encrypted,
			Member: func(role string) bool { return members[c.user] == role || c.user == role },
		})
		got := "none"
		if ok {
			got = fmt.Sprintf("%d %s", r.Line, r.Method)
		}
		if got != c.want {
			t.Errorf("%s as %s from %s, encrypted %t: %s, want %s", c.database, c.user, c.address, c.encrypted, got, c.want)
		}
	}
}

func TestRulesFaults(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "has no rules"},
		{"# only this", "has no rules"},
		{"host all all all", "hba.conf:1: a rule needs five fields"},
		{"\nlocal all all all trust", "hba.conf:2: type local: Unix-domain sockets are not supported"},
		{"hostgssenc all all all scram-sha-256", `type "hostgssenc"`},
		{"host all all 10.0.0.1/8 reject", "bits set to the right of the mask"},
		{"host all all samehost reject", `address "samehost"`},
		{"host all all example.com scram-sha-256", `address "example.com"`},
		{"host all all all trust", "trust is allowed only for loopback ranges"},
		{"host all all 127.0.0.0/7 trust", "bits set to the right of the mask"},
		{"host all all 126.0.0.0/7 trust", "trust is allowed only for loopback ranges"},
		{"host all all ::/0 trust", "trust is allowed only for loopback ranges"},
		{"host all all all md5", "method md5 is not supported"},
		{"host all all all scram", `method "scram"`},
		{"host all all all cert", "cert needs type hostssl"},
		{"hostssl all all all cert map=x", `option "map" is not supported`},
		{"host all all all scram-sha-256 clientcert=verify-ca", "clientcert needs type hostssl"},
		{"hostssl all all all scram-sha-256 clientcert=1", `clientcert "1"`},
		{"host replication all all scram-sha-256", `database "replication" is not supported`},
		{"host @file all all scram-sha-256", "files and patterns"},
		{"host all ann,,bob all scram-sha-256", "an empty name"},
		{`host all "ann all scram-sha-256`, "unterminated quoted name"},
		{strings.Repeat("#", rulesMax+1), "more than"},
	} {
		rules, err := ParseRules("hba.conf", []byte(c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40q: %v, %v, want an error with %q", c.text, rules, err, c.want)
		}
	}
	if rules, err := ParseRules("hba.conf", []byte(DefaultRules)); err != nil || len(rules) != 3 {
		t.Errorf("the default rules: %v, %v", rules, err)
	}
}

// FuzzRules holds that no text of rules stops the process, and that what is read is a rule.
func FuzzRules(f *testing.F) {
	f.Add(DefaultRules)
	f.Add(`hostssl "a b",x +r 10.0.0.0/8 cert clientcert=verify-full`)
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := ParseRules("hba.conf", []byte(text))
		if err != nil {
			return
		}
		rules.Match(Client{Database: "d", User: "u", Address: netip.MustParseAddr("10.1.1.1"), Member: func(string) bool { return false }})
		for _, r := range rules {
			if r.Method == MethodTrust && !r.Range.Addr().IsLoopback() {
				t.Fatalf("%q trusts %s", text, r.Address)
			}
		}
	})
}
