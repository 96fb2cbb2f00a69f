package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// operatorMetrics are the values of helios.metric by distance operator.
var operatorMetrics = map[string]string{"<->": "l2", "<=>": "cosine", "<#>": "ip"}

// indexMetrics returns the distinct metrics of the vector indexes on a column.
func indexMetrics(indexes []*catalog.Index, column int16) (metrics []string) {
	for _, x := range indexes {
		op, _ := x.Nearest()
		if m := operatorMetrics[op]; m != "" && x.Keys[0].Column == column && !slices.Contains(metrics, m) {
			metrics = append(metrics, m)
		}
	}
	return metrics
}

// chooseMetric returns the metric for placing a table by a column. Without a given one it is the metric
// of the column's indexes if they agree, and otherwise l2.
func (b *builder) chooseMetric(column int16, given string) string {
	metrics := indexMetrics(b.rel.Indexes, column)
	switch {
	case given == "" && len(metrics) == 1:
		return metrics[0]
	case given == "":
		given = "l2"
	}
	if len(metrics) > 0 && !slices.Contains(metrics, given) {
		b.noticeOtherMetric(b.rel.Name, given, metrics[0])
	}
	return given
}

// matchMetric compares a new vector index with the table's placement. A table that has no cells, no
// helios.metric and no other such index takes the index's metric; no row moves. Any other mismatch
// raises a NOTICE.
func (a *applier) matchMetric(table *catalog.Relation, x *catalog.Index) {
	p := &table.Placement
	metrics := indexMetrics([]*catalog.Index{x}, p.VectorColumn)
	if p.Strategy != catalog.Vector || len(metrics) == 0 || metrics[0] == p.Metric {
		return
	}
	if p.State != catalog.Untrained || MetricChosen(table) {
		a.noticeOtherMetric(table.Name, p.Metric, metrics[0])
		return
	}
	p.Metric = metrics[0]
}

// MetricChosen reports whether an option or an index has fixed the metric of a vector-placed table.
func MetricChosen(table *catalog.Relation) bool {
	given := slices.ContainsFunc(table.Options, func(o sql.Option) bool { return o.Namespace == "helios" && o.Name == "metric" })
	return given || len(indexMetrics(table.Indexes, table.Placement.VectorColumn)) > 0
}

// noticeOtherMetric warns that searches by an index will ask every shard, because the table's cells are
// made for another distance.
func (a *applier) noticeOtherMetric(table, placed, indexed string) {
	for op, metric := range operatorMetrics {
		if metric == indexed {
			a.notice("00000", "table %q is placed by metric %s, so searches with %s ask every shard; ALTER TABLE … SET (helios.metric = '%s') changes that",
				table, placed, op, indexed)
		}
	}
}
