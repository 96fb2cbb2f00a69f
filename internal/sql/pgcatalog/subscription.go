package pgcatalog

import (
	"github.com/heliosdb/helios/internal/net/conninfo"
	"github.com/heliosdb/helios/types"
)

const pgSubscription types.OID = 6100

func (v *View) subscriptions(emit func(fields)) {
	for _, db := range v.cat.Databases() {
		for _, s := range db.Subscriptions {
			f := fields{
				"oid": s.OID, "subdbid": db.OID, "subskiplsn": types.Int(int64(s.Skip)), "subname": s.Name, "subowner": s.Owner,
				"subenabled": s.Enabled, "subbinary": s.Binary, "substream": s.Streaming, "subtwophasestate": "d",
				"subdisableonerr": s.DisableOnError, "subconninfo": conninfo.WithoutPassword(s.Conninfo),
				"subsynccommit": s.SyncCommit, "subpublications": s.Publications,
			}
			if s.Slot != "" {
				f["subslotname"] = s.Slot
			}
			emit(f)
		}
	}
}

// replicationComment returns the comment of a publication or a subscription.
func (v *View) replicationComment(oid types.OID) string {
	for _, p := range v.cat.Database().Publications {
		if p.OID == oid {
			return p.Comment
		}
	}
	for _, s := range v.cat.Database().Subscriptions {
		if s.OID == oid {
			return s.Comment
		}
	}
	return ""
}
