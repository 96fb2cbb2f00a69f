package backup

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// A restored database must hold the rows of its backup until someone decides otherwise. So what would change them by
// itself is restored switched off, and the restore says how to switch it on.

// pauseRetention takes the retention from the tables of an import, unless it is to be kept.
func (r *restorer) pauseRetention(request catalogcopy.Request) {
	if r.keepRetention {
		return
	}
	for _, rel := range request.Objects.Relations {
		i := slices.IndexFunc(rel.Options, func(o sql.Option) bool { return o.Namespace == "helios" && o.Name == "retention" })
		if i < 0 {
			continue
		}
		r.remind("in database %q, table %s keeps its expired rows until you run: ALTER TABLE %[2]s SET (helios.retention = %s)",
			request.Database, qualified(rel.Schema, rel.Name), sql.QuoteLiteral(*rel.Options[i].Value))
		rel.Options = slices.Delete(rel.Options, i, i+1)
	}
}

// addSubscriptions gives the import of a whole database its subscriptions. They are disabled and have no slot, so that
// neither running nor dropping one takes anything from the original.
func (r *restorer) addSubscriptions(objects *catalogcopy.Objects, as string) {
	d := &objects.Database
	for _, s := range r.state.cat.In(d.OID).Database().Subscriptions {
		r.remind("in database %q, subscription %s is disabled. To continue it, give it its password with ALTER SUBSCRIPTION %[2]s CONNECTION, "+
			"SET (slot_name = %s), and ENABLE it", cmp.Or(as, d.Name), sql.QuoteIdent(s.Name), sql.QuoteLiteral(s.Slot))
		s.Enabled, s.Slot = false, ""
		d.Subscriptions = append(d.Subscriptions, s)
	}
}
