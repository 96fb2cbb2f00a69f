package pgcatalog

import (
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Exporters read PostgreSQL's statistics views at every visit. Helios has no background writer, WAL
// archiver or recovery conflicts, so their counters are zero; it does not count blocks by table, so those
// are NULL. Its own figures are in the views of schema helios.

// zeroCounters returns a row of a view in which the counters are 0.
func zeroCounters(view string) fields {
	row := fields{}
	for _, r := range Relations() {
		for i := 0; r.Name == view && i < len(r.Columns); i++ {
			switch c := r.Columns[i]; c.Type.OID {
			case types.Int8OID:
				row[c.Name] = 0
			case types.Float8OID:
				row[c.Name] = 0.0
			}
		}
	}
	return row
}

// started is when the counters of the process began. Exporters fail on a stats_reset that is NULL.
var started = time.Now()

func processCounters(view string) fields {
	row := zeroCounters(view)
	row["stats_reset"] = started
	return row
}

func (v *View) writerStats(emit func(fields)) { emit(processCounters("pg_stat_bgwriter")) }

func (v *View) archiverStats(emit func(fields)) { emit(processCounters("pg_stat_archiver")) }

func (v *View) conflictStats(emit func(fields)) {
	for _, d := range v.cat.Databases() {
		row := zeroCounters("pg_stat_database_conflicts")
		row["datid"], row["datname"] = d.OID, d.Name
		emit(row)
	}
}

func (v *View) tableBlockStats(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.Kind == catalog.KindTable && !r.Virtual && !r.Partitioned() {
			emit(fields{"relid": r.OID, "schemaname": r.Schema, "relname": r.Name})
		}
	})
}

func (v *View) indexBlockStats(emit func(fields)) {
	v.eachIndex(func(r *catalog.Relation, x *catalog.Index) {
		if !r.Partitioned() {
			emit(fields{"relid": r.OID, "indexrelid": x.OID, "schemaname": r.Schema, "relname": r.Name, "indexrelname": x.Name})
		}
	})
}

// gssapiStats lists the connections of pg_stat_ssl, none of which uses GSSAPI.
func (v *View) gssapiStats(s Session, emit func(fields)) {
	connections, _ := s.Rows("pg_stat_ssl")
	for _, row := range connections {
		emit(fields{"pid": row[0], "gss_authenticated": false, "encrypted": false})
	}
}

// statColumns maps the pg_stat_get_ functions of a table to the columns of pg_stat_all_tables.
var statColumns = map[string]string{
	"live_tuples": "n_live_tup", "dead_tuples": "n_dead_tup", "tuples_inserted": "n_tup_ins", "tuples_updated": "n_tup_upd",
	"tuples_deleted": "n_tup_del", "mod_since_analyze": "n_mod_since_analyze", "last_analyze_time": "last_analyze",
	"last_autoanalyze_time": "last_autoanalyze", "last_vacuum_time": "last_vacuum", "last_autovacuum_time": "last_autovacuum",
}

// statistic answers a pg_stat_get_ function about one relation.
func (l *lookup) statistic(function string, arg types.Value) types.Value {
	name, oid := strings.TrimPrefix(function, "pg_stat_get_"), types.OID(arg.AsInt())
	if name == "numscans" {
		return types.Int(scansOf(l.session)[oid].Scans)
	}
	row := fields{}
	if r, ok := l.view.cat.ByOID(oid); ok && r.Kind == catalog.KindTable {
		changes, _ := l.session.(Changes)
		row = l.view.tableStat(r, changes, nil)
	}
	value, _ := valueOf(row[statColumns[name]], &catalog.Column{NotNull: !strings.HasSuffix(name, "_time")})
	return value
}
