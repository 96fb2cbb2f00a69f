package shardproto

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// CommitSetting is the setting that carries a CommitRequest.
const CommitSetting = "helios.commit"

// CommitRequest makes the next COMMIT on the coordinator shard the commit point of a distributed
// transaction.
type CommitRequest struct {
	GID          string
	Above        hlc.Timestamp // at least the greatest prepare timestamp (T10)
	Participants []twophase.ShardID
}

// Statement returns the query string that commits. Package sql recognizes this exact spelling, and
// those of Prepare and Resolve, without running the parser.
func (r CommitRequest) Statement() string {
	value := fmt.Sprintf("%s@%d;%s", r.GID, uint64(r.Above), FormatShards(r.Participants))
	return "SET LOCAL " + CommitSetting + " = " + sql.QuoteLiteral(value) + "; COMMIT"
}

// ParseCommitRequest reads a value of CommitSetting.
func ParseCommitRequest(value string) (*CommitRequest, error) {
	head, list, _ := strings.Cut(value, ";")
	gid, above, _ := strings.Cut(head, "@")
	ts, tsErr := strconv.ParseUint(above, 10, 63)
	_, gidErr := twophase.ParseGID(gid)
	participants, listErr := ParseShards(list)
	if cmp.Or(tsErr, gidErr, listErr) != nil {
		return nil, types.Errorf("22023", "invalid value for parameter %q: %q", CommitSetting, value)
	}
	return &CommitRequest{GID: gid, Above: hlc.Timestamp(ts), Participants: participants}, nil
}

// Prepare returns the statement that prepares a participant.
func Prepare(gid twophase.GID) string { return "PREPARE TRANSACTION " + sql.QuoteLiteral(gid.String()) }

// PrepareAbove returns the statement context that makes the next prepare timestamp exceed ts. The
// coordinator shard of a client's PREPARE TRANSACTION prepares last, above all participants.
func PrepareAbove(ts hlc.Timestamp) string { return "t=" + strconv.FormatUint(uint64(ts), 10) }

// Resolve returns the statement that delivers a decision to a participant. A participant that has
// received it before answers 42704.
func Resolve(gid twophase.GID, o twophase.Outcome) string {
	if o.State == twophase.Committed {
		return "COMMIT PREPARED " + sql.QuoteLiteral(fmt.Sprintf("%s@%d", gid, uint64(o.Time)))
	}
	return "ROLLBACK PREPARED " + sql.QuoteLiteral(gid.String())
}

// ParseCommitted reads the name in a COMMIT PREPARED of Resolve. It returns false for a name without
// a valid commit timestamp.
func ParseCommitted(name string) (gid string, o twophase.Outcome, ok bool) {
	gid, at, _ := strings.Cut(name, "@")
	ts, err := strconv.ParseUint(at, 10, 63)
	return gid, twophase.Outcome{State: twophase.Committed, Time: hlc.Timestamp(ts)}, err == nil
}

// MayStage is the value of StagingParameter with which a shard agrees to a staged commit.
const MayStage = "on"

// A member of a staged commit writes at most so many keys and bytes. Larger transactions gain little
// from one round less, and two-phase commit spares their coordinator shard the intents.
const (
	StagedKeysMax  = 1024
	StagedBytesMax = 128 << 10
)
