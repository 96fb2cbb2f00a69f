package twophase

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// GID names a distributed transaction. One that a router commits is
// hx:<router incarnation>:<seq>:<owner shard>. A client's own PREPARE TRANSACTION is
// hu:<router incarnation>:<seq>:<owner shard>:<database>:<role>:<name>, the name escaped as in a
// URL's query: it is never taken for abandoned while its owner has it prepared. A staged commit is
// hs:<router incarnation>:<seq>:<members separated by dots>.
type GID struct {
	Incarnation uint32 // 0: a shard's, which prepared it by itself
	Seq         uint64
	Owner       ShardID

	// Of a client's own: where it was prepared, who may end it, and what the client calls it.
	Database, Role uint32
	Name           string

	// Members are the shards of a staged commit. Owner is then the member that a question goes to,
	// and not part of the name.
	Members Members
}

// StagedPrefix begins the name of a staged commit.
const StagedPrefix = "hs:"

// Staged reports whether the transaction commits when all its members have prepared.
func (g GID) Staged() bool { return g.Members[0] != 0 }

// At returns the GID with which to ask one member of a staged commit for its vote.
func (g GID) At(member ShardID) GID {
	g.Owner = member
	return g
}

// Deciders returns the shards whose logs decide the transaction: its members, or else its owner.
func (g GID) Deciders() []ShardID {
	if g.Staged() {
		return g.Members.List()
	}
	return []ShardID{g.Owner}
}

// Transaction is the name that a router gives a transaction before it has an owner.
func (g GID) Transaction() string { return fmt.Sprintf("hx:%d:%d", g.Incarnation, g.Seq) }

// Own tells whether a client has prepared the transaction.
func (g GID) Own() bool { return g.Database != 0 }

// String prints the gid as it travels in PREPARE TRANSACTION.
func (g GID) String() string {
	if g.Staged() {
		return string(g.Members.append(fmt.Appendf(make([]byte, 0, 48), "%s%d:%d:", StagedPrefix, g.Incarnation, g.Seq)))
	}
	if g.Own() {
		return fmt.Sprintf("hu:%d:%d:%d:%d:%d:%s", g.Incarnation, g.Seq, g.Owner, g.Database, g.Role, url.QueryEscape(g.Name))
	}
	return fmt.Sprintf("hx:%d:%d:%d", g.Incarnation, g.Seq, g.Owner)
}

// ParseGID reads what String prints.
func ParseGID(s string) (GID, error) {
	g, ok := parseGID(strings.Split(s, ":"))
	if !ok {
		return GID{}, fmt.Errorf("%q is not the name of a distributed transaction", s)
	}
	return g, nil
}

func parseGID(p []string) (g GID, ok bool) {
	if ok = len(p) == 4 && (p[0] == "hx" || p[0] == "hs") || len(p) == 7 && p[0] == "hu"; !ok {
		return g, false
	}
	number := func(field, bits int) uint64 {
		n, err := strconv.ParseUint(p[field], 10, bits)
		ok = ok && err == nil
		return n
	}
	g.Incarnation, g.Seq = uint32(number(1, 32)), number(2, 64)
	if p[0] == "hs" {
		members, valid := parseMembers(p[3])
		g.Members, g.Owner = members, members[0]
		return g, ok && valid
	}
	if g.Owner = ShardID(number(3, 16)); p[0] == "hx" {
		return g, ok
	}
	g.Database, g.Role = uint32(number(4, 32)), uint32(number(5, 32))
	name, err := url.QueryUnescape(p[6])
	g.Name = name
	return g, ok && err == nil && g.Database != 0
}
