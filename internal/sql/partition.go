package sql

import (
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// PartitionBy is the clause PARTITION BY. Strategy is "range", "list" or "hash".
type PartitionBy struct {
	Strategy string
	Keys     []IndexKey
}

// Partition names the other table of PARTITION OF, ATTACH PARTITION or DETACH PARTITION, with the
// partition's bound if the statement has one. MINVALUE and MAXVALUE are column references.
type Partition struct {
	Table              Name
	Default            bool
	From, To, In       []Expr
	Modulus, Remainder int
	Hash               bool
	Concurrently       bool
}

func (c *converter) partitionBy(x *pg.PartitionSpec) *PartitionBy {
	if x == nil {
		return nil
	}
	by := &PartitionBy{Strategy: strings.ToLower(strings.TrimPrefix(x.Strategy.String(), "PARTITION_STRATEGY_"))}
	for _, n := range x.PartParams {
		e := n.GetPartitionElem()
		by.Keys = append(by.Keys, IndexKey{Column: e.Name, Expr: c.expr(e.Expr), OpClass: strs(e.Opclass), Collation: strs(e.Collation)})
	}
	return by
}

func (c *converter) partition(table *pg.RangeVar, x *pg.PartitionBoundSpec) *Partition {
	p := &Partition{
		Table: rangeName(table), Default: x.GetIsDefault(), Hash: x.GetStrategy() == "h",
		From: c.exprs(x.GetLowerdatums()), To: c.exprs(x.GetUpperdatums()), In: c.exprs(x.GetListdatums()),
	}
	if p.Hash {
		p.Modulus, p.Remainder = int(x.Modulus), int(x.Remainder)
	}
	return p
}

func (p *Printer) partitionBy(by *PartitionBy) {
	if by != nil {
		p.w(" PARTITION BY ", strings.ToUpper(by.Strategy), " (")
		p.list(len(by.Keys), func(i int) { p.indexKey(&by.Keys[i]) })
		p.w(")")
	}
}

func (p *Printer) partitionBound(b *Partition) {
	values := func(keyword string, list []Expr) {
		p.w(keyword, " (")
		p.exprs(list)
		p.w(")")
	}
	switch {
	case b.Default:
		p.w(" DEFAULT")
	case b.Hash:
		p.w(" FOR VALUES WITH (MODULUS ", strconv.Itoa(b.Modulus), ", REMAINDER ", strconv.Itoa(b.Remainder), ")")
	case len(b.In) > 0:
		values(" FOR VALUES IN", b.In)
	case len(b.From) > 0:
		values(" FOR VALUES FROM", b.From)
		values(" TO", b.To)
	case b.Concurrently:
		p.w(" CONCURRENTLY")
	}
}

// NamesOnly reports whether the statement excludes the partitions of one of its tables.
func (s *Truncate) NamesOnly(table Name) bool {
	return slices.ContainsFunc(s.Only, func(n Name) bool { return slices.Equal(n, table) })
}
