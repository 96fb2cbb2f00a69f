package catalog

import (
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Subscription makes a database follow publications of another. It is stored with its database;
// its position and its tables are rows in ReplicationSchema.
type Subscription struct {
	OID            types.OID `json:"oid"`
	Name           string    `json:"name"`
	Owner          types.OID `json:"owner"`
	Stream         string    `json:"stream"`   // the name of its rows
	Conninfo       string    `json:"conninfo"` // with the password
	Publications   []string  `json:"publications"`
	Slot           string    `json:"slot,omitempty"`
	Enabled        bool      `json:"enabled,omitempty"`
	DisableOnError bool      `json:"disableOnError,omitempty"`
	Skip           uint64    `json:"skip,omitempty"` // LSN
	Revision       int       `json:"revision"`       // rises with every change, which restarts the applier
	Comment        string    `json:"comment,omitempty"`

	// These tune PostgreSQL's own applier. They are kept for dumps.
	Binary     bool   `json:"binary,omitempty"`
	Streaming  bool   `json:"streaming,omitempty"`
	SyncCommit string `json:"syncCommit"`
}

// Subscription finds a subscription of the catalog's database.
func (c *Catalog) Subscription(name string) (Subscription, bool) {
	list := c.Database().Subscriptions
	if i := slices.IndexFunc(list, func(s Subscription) bool { return s.Name == name }); i >= 0 {
		return list[i], true
	}
	return Subscription{}, false
}

// Redacted returns the value of a catalog row for backups and other readers outside the cluster, which
// must not get the passwords of subscriptions. redact removes the password from a connection string.
func Redacted(key, value []byte, redact func(conninfo string) string) []byte {
	var r row
	if key[0] != databaseRow || json.Unmarshal(value, &r) != nil || r.Database == nil || r.Database.Subscriptions == nil {
		return value
	}
	for i, s := range r.Database.Subscriptions {
		r.Database.Subscriptions[i].Conninfo = redact(s.Conninfo)
	}
	value, _ = json.Marshal(r) // it came from JSON
	return value
}
