package shardproto

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

// The SQLSTATEs by which a shard asks its router to repeat a statement. Routers never pass them on
// to clients.
const (
	// StaleMap means that another shard owns the rows: the router loads a newer cluster map.
	StaleMap = "ZH001"
	// Restart means that the statement met a newer row version: the router takes a later snapshot.
	Restart = "ZH002"
	// StaleSchema means that the plan was made with another catalog: the router plans again.
	StaleSchema = "ZH003"
	// NotRelayed means that a relayed statement needs more than one shard: the router runs it itself.
	NotRelayed = "ZH004"
)

// AsksRetry reports whether err is one of these. The shard has then undone the statement, and its
// transaction continues.
func AsksRetry(err error) bool { return strings.HasPrefix(types.CodeOf(err), "ZH") }

// RestartAt returns the error that asks for a snapshot at or above ts.
func RestartAt(ts hlc.Timestamp) *types.Error {
	return types.Errorf(Restart, "a newer row version was found: the statement must be restarted").WithDetail("%d", uint64(ts))
}

// TimestampOf returns the snapshot that a Restart error asks for, or the shard's catalog version of
// a StaleSchema error. It returns 0 if the error has none.
func TimestampOf(err error) hlc.Timestamp {
	n, parseErr := strconv.ParseUint(types.AsError(err).Detail, 10, 63)
	if parseErr != nil {
		return 0
	}
	return hlc.Timestamp(n)
}

// IsNotPrimary reports whether a node has refused a statement because it is not the serving primary.
func IsNotPrimary(err error) bool { return isUnavailable(err, "this node is not the shard's primary") }

// WasHeld reports whether a shard has waited in vain for the primary of another.
func WasHeld(err error) bool { return isUnavailable(err, "no primary of shard ") }

// isUnavailable tells the kinds of 57P03 apart by their messages, which is all that released nodes send.
func isUnavailable(err error, prefix string) bool {
	return types.CodeOf(err) == "57P03" && strings.HasPrefix(types.AsError(err).Message, prefix)
}
