package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// pageBytes is the page in which relpages counts.
const pageBytes = 8192

// eachStatistic calls f with what ANALYZE knows of each column.
func (v *View) eachStatistic(f func(*catalog.Relation, *catalog.Column, *catalog.ColumnStatistics)) {
	v.relations(func(r *catalog.Relation) {
		s := v.cat.Statistics(r.OID)
		for i := range r.Columns {
			if c := &r.Columns[i]; !c.Hidden && !c.Dropped {
				if x := s.Column(c); x != nil {
					f(r, c, x)
				}
			}
		}
	})
}

// Kinds of slots in pg_statistic.
const (
	slotCommon    = 1
	slotHistogram = 2
)

func (v *View) statistics(emit func(fields)) {
	v.eachStatistic(func(r *catalog.Relation, c *catalog.Column, x *catalog.ColumnStatistics) {
		f := fields{
			"starelid": r.OID, "staattnum": c.Num, "stainherit": r.Partitioned(), "stanullfrac": x.Nulls, "stawidth": x.Width, "stadistinct": x.Distinct,
		}
		common, bounds := x.Values()
		slot := "1"
		if len(common) > 0 {
			f["stakind1"], f["stanumbers1"], f["stavalues1"] = slotCommon, floats(x.Frequencies), texts(c.Type, common)
			slot = "2"
		}
		if len(bounds) > 0 {
			f["stakind"+slot], f["stavalues"+slot] = slotHistogram, texts(c.Type, bounds)
		}
		emit(f)
	})
}

// statsView shows values of columns, so only of those that the user may read.
func (v *View) statsView(s Session, emit func(fields)) {
	user := v.roleOID(s.User())
	v.eachStatistic(func(r *catalog.Relation, c *catalog.Column, x *catalog.ColumnStatistics) {
		if v.cat.RowSecurityApplies(user, r) || !v.mayRelation(user, r, "r", false) && !v.mayColumn(user, r, int(c.Num), "r", false) {
			return
		}
		f := fields{
			"schemaname": r.Schema, "tablename": r.Name, "attname": c.Name, "inherited": r.Partitioned(),
			"null_frac": x.Nulls, "avg_width": x.Width, "n_distinct": x.Distinct,
		}
		common, bounds := x.Values()
		if len(common) > 0 {
			f["most_common_vals"], f["most_common_freqs"] = texts(c.Type, common), floats(x.Frequencies)
		}
		if len(bounds) > 0 {
			f["histogram_bounds"] = texts(c.Type, bounds)
		}
		emit(f)
	})
}

func floats(list []float64) types.Value {
	out := make([]types.Value, len(list))
	for i, f := range list {
		out[i] = types.Float(float64(float32(f)))
	}
	return types.NewArray(types.Float4OID, out)
}

func texts(t types.Type, list []types.Value) types.Value {
	out := make([]types.Value, len(list))
	for i, x := range list {
		out[i] = types.Text(types.ToText(t, x))
	}
	return types.NewArray(types.TextOID, out)
}

// Changes is a Session that knows how many rows this node's sessions have changed.
type Changes interface {
	// Changed tells the rows inserted, updated and deleted since the node started, and those
	// changed and those added since the table was analysed.
	Changed(table *catalog.Relation) (inserted, updated, deleted, since, added int64)
}

// Scans is a Session that knows what was scanned: tables as a whole, and indexes.
type Scans interface {
	// Scans tells it by the numbers of tables and indexes; nil if there is no telling.
	Scans() map[types.OID]catalog.ScanCount
}

func scansOf(session Session) map[types.OID]catalog.ScanCount {
	if s, ok := session.(Scans); ok {
		return s.Scans()
	}
	return nil
}

// indexStats are the rows of pg_stat_user_indexes and its kin.
func (v *View) indexStats(session Session, emit func(fields)) {
	counts := scansOf(session)
	v.relations(func(r *catalog.Relation) {
		if r.Virtual {
			return
		}
		for _, x := range r.AllIndexes() {
			if x.Hidden {
				continue
			}
			f := fields{"relid": r.OID, "indexrelid": x.OID, "schemaname": r.Schema, "relname": r.Name, "indexrelname": x.Name}
			if counts != nil {
				n := counts[x.OID]
				f["idx_scan"], f["idx_tup_read"], f["idx_tup_fetch"] = n.Scans, n.Rows, n.Rows
			}
			emit(f)
		}
	})
}

func (v *View) allTableStats(s Session, emit func(fields)) { v.tableStats(s, true, emit) }

func (v *View) userTableStats(s Session, emit func(fields)) { v.tableStats(s, false, emit) }

// tableStats are the rows of pg_stat_all_tables and its kin. What Helios does not count is
// NULL.
func (v *View) tableStats(session Session, system bool, emit func(fields)) {
	changes, _ := session.(Changes)
	counts := scansOf(session)
	v.relations(func(r *catalog.Relation) {
		if kindOf(r) == catalog.KindTable && (system || !r.Virtual) {
			emit(v.tableStat(r, changes, counts))
		}
	})
}

func (v *View) tableStat(r *catalog.Relation, changes Changes, counts map[types.OID]catalog.ScanCount) fields {
	f := fields{"relid": r.OID, "schemaname": r.Schema, "relname": r.Name, "n_dead_tup": 0}
	live := int64(0)
	if s := v.cat.Statistics(r.OID); s != nil {
		if !r.Partitioned() { // its partitions count their rows
			live = int64(s.Rows)
		}
		when := "last_analyze"
		if s.Auto {
			when = "last_autoanalyze"
		}
		f[when] = types.Timestamp(s.Analyzed)
	}
	if changes != nil {
		ins, upd, del, since, added := changes.Changed(r)
		f["n_tup_ins"], f["n_tup_upd"], f["n_tup_del"], f["n_mod_since_analyze"] = ins, upd, del, since
		live += added
	}
	f["n_live_tup"] = max(live, 0)
	if counts != nil {
		var byIndex catalog.ScanCount
		for _, x := range r.AllIndexes() {
			byIndex.Scans, byIndex.Rows = byIndex.Scans+counts[x.OID].Scans, byIndex.Rows+counts[x.OID].Rows
		}
		f["seq_scan"], f["seq_tup_read"] = counts[r.OID].Scans, counts[r.OID].Rows
		f["idx_scan"], f["idx_tup_fetch"] = byIndex.Scans, byIndex.Rows
	}
	return f
}
