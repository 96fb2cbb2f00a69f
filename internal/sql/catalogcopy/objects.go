// Package catalogcopy takes the definitions of one database out of a catalog, so that
// helios.import_catalog can create them under new OIDs in any database of any cluster.
package catalogcopy

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Objects are the definitions of one database under their original OIDs. They hold nothing that
// depends on the cluster: no hidden tables, no trained cells, no unit numbers and no passwords.
type Objects struct {
	Database   catalog.Database     `json:"database"`
	Roles      []*catalog.Role      `json:"roles,omitempty"`
	Schemas    []*catalog.Schema    `json:"schemas,omitempty"`
	Extensions []*catalog.Extension `json:"extensions,omitempty"`
	Enums      []*catalog.Enum      `json:"enums,omitempty"`
	Domains    []*catalog.Domain    `json:"domains,omitempty"`
	TextSearch *tsearch.Definitions `json:"textSearch,omitempty"`
	Collations []catalog.Collation  `json:"collations,omitempty"`
	Functions  []*catalog.Function  `json:"functions,omitempty"`
	Relations  []*catalog.Relation  `json:"relations,omitempty"`

	// These are lost in JSON.
	omitted map[types.OID][]string // by table; see Omitted
	source  *catalog.Catalog
}

// routerRole belongs to the cluster's processes, and every cluster has its own.
const routerRole = "helios_router"

// Export returns a deep copy of a database's definitions, with all roles.
func Export(cat *catalog.Catalog, database types.OID) (*Objects, error) {
	omitted := map[types.OID][]string{}
	o, err := export(cat, database, func(r *catalog.Relation) bool {
		if detach(r); !r.Hidden {
			omitted[r.OID] = omitUnbound(cat.In(database), r)
		}
		return !r.Hidden
	})
	if err == nil {
		o.omitted = omitted
	}
	return o, err
}

// Omitted describes what Export has left out of the tables, because rows could not be loaded with it.
func (o *Objects) Omitted() (notices []string) {
	for _, r := range o.Relations {
		notices = append(notices, o.omitted[r.OID]...)
	}
	return notices
}

// omitUnbound takes the indexes and partition keys out of a copy of a table that an earlier release has left
// with a name of a dropped object, and describes them. The partitions of such a key become tables of their own.
func omitUnbound(cat *catalog.Catalog, r *catalog.Relation) (omitted []string) {
	g := depend.New(binder.Env{Catalog: cat})
	faultsOf := func(table types.OID, kind catalog.TextKind) (faults []depend.Fault) {
		for _, t := range depend.Texts(cat, depend.Of(depend.Relation, table)) {
			if t.Kind != kind {
				continue
			}
			if err := g.Bind(t).Err; err != nil {
				faults = append(faults, depend.Fault{Text: t, Err: err})
			}
		}
		return faults
	}
	note := func(what string, f depend.Fault) {
		omitted = append(omitted, what+" is left out, because it is invalid: "+types.AsError(f.Err).Message)
	}
	for _, f := range faultsOf(r.OID, catalog.IndexText) {
		if x, ok := r.IndexByOID(f.Owner.Part); ok {
			note(depend.Describe(cat, nil, f.Owner), f)
			r.Indexes = slices.DeleteFunc(r.Indexes, func(y *catalog.Index) bool { return y == x })
			r.Constraints = slices.DeleteFunc(r.Constraints, func(k catalog.Constraint) bool { return k.OwnsIndex() && k.Index == x.OID })
		}
	}
	if faults := faultsOf(r.OID, catalog.PartitionKeyText); len(faults) > 0 {
		note("the partition key of "+depend.Describe(cat, nil, faults[0].Owner), faults[0])
		r.Partitioning = nil
	}
	if r.Partition != nil && len(faultsOf(r.Partition.Parent, catalog.PartitionKeyText)) > 0 {
		r.Detach()
	}
	return omitted
}

// ExportStored is Export for a branch, which reads the rows where they are: it keeps placements and
// global unique indexes as they are stored.
func ExportStored(cat *catalog.Catalog, database types.OID) (*Objects, error) {
	return export(cat, database, func(r *catalog.Relation) bool { return r.Transition == nil && !r.RegionState() })
}

// export includes the relations that keep accepts, which may change them.
func export(cat *catalog.Catalog, database types.OID, keep func(*catalog.Relation) bool) (*Objects, error) {
	cat = cat.In(database)
	d := cat.Database()
	shared := Objects{
		Database: catalog.Database{
			OID: d.OID, Name: d.Name, Owner: d.Owner, Comment: d.Comment, ACL: d.ACL, Template: d.Template, Closed: d.Closed,
			ConnLimit: d.ConnLimit, Settings: d.Settings, Publications: d.Publications, Locale: d.Locale, Corrected: d.Corrected,
		},
		Roles:      slices.DeleteFunc(cat.Roles(), func(r *catalog.Role) bool { return r.Name == routerRole }),
		Schemas:    slices.DeleteFunc(cat.Schemas(), func(s *catalog.Schema) bool { return s.System }),
		Extensions: slices.DeleteFunc(cat.Extensions(), (*catalog.Extension).Builtin),
		Enums:      cat.Enums(), Domains: cat.Domains(), Functions: cat.Functions(), TextSearch: cat.TextSearch(), Collations: d.Collations,
	}
	for r := range cat.Relations() {
		if r.Virtual || r.Kind == catalog.KindIndex {
			continue
		}
		if r = r.Clone(); keep(r) {
			r.Storage, r.Emptied, r.Placement.Space, r.Conversions = 0, 0, 0, nil // a copy is stored under its new OIDs, with its present types
			r.Rewrites = catalog.Rewrites{}
			for _, x := range r.AllIndexes() {
				x.Storage = 0
			}
			shared.Relations = append(shared.Relations, r)
		}
	}
	text, err := json.Marshal(shared)
	if err != nil {
		return nil, err
	}
	o := &Objects{source: cat}
	if err := json.Unmarshal(text, o); err != nil {
		return nil, err
	}
	for _, r := range o.Roles {
		r.Password = ""
		r.Settings = slices.DeleteFunc(r.Settings, func(s catalog.Setting) bool { return s.Database != 0 && s.Database != d.OID })
		r.Defaults = slices.DeleteFunc(r.Defaults, func(x catalog.Default) bool {
			return !cat.HasDefault(x) || x.Schema != 0 && !slices.ContainsFunc(o.Schemas, func(s *catalog.Schema) bool { return s.OID == x.Schema })
		})
	}
	return o, nil
}

// detach removes from a relation what describes its storage in the source cluster.
func detach(r *catalog.Relation) {
	p := r.Placement
	r.Placement = catalog.Placement{
		Strategy: p.Strategy, Chosen: p.Chosen, KeyColumns: p.KeyColumns, ColocationID: p.ColocationID, Alone: p.Alone, SplitAt: p.SplitAt,
		ZoneColumn: p.ZoneColumn, Zones: slices.DeleteFunc(p.Zones, func(z catalog.Zone) bool { return z.Name == "" }),
		VectorColumn: p.VectorColumn, NumCentroids: p.NumCentroids, Metric: p.Metric, Copies: p.Copies, Group: p.Group, Auto: p.Auto,
	}
	if p.Strategy == catalog.Single && p.Group == "" { // tables that share a slot do so in the copy
		r.Placement.SlotOf = cmp.Or(p.SlotOf, types.OID(r.StorageID()))
	}
	if p.Strategy == catalog.Vector {
		r.Placement.State = catalog.Untrained
	}
	// The rows may violate a unique index whose concurrent build has not succeeded. The import derives the
	// indexes of sort keys, for the target's default collation.
	r.Indexes = slices.DeleteFunc(r.Indexes, func(x *catalog.Index) bool { return x.Filling && x.Unique || x.Sorts != "" })
	for _, x := range r.AllIndexes() {
		x.Global, x.GlobalFilling, x.GlobalDamaged, x.Filling, x.Unbuilt = 0, false, false, false, false
	}
	for i := range r.Columns {
		r.Columns[i].Missing = "" // loaded rows have all columns
	}
}

// Empty reports whether a database holds no more than a new one, apart from extensions.
func Empty(cat *catalog.Catalog) bool {
	for r := range cat.Relations() {
		if !r.Virtual && !r.Hidden {
			return false
		}
	}
	return len(cat.Enums())+len(cat.Domains())+len(cat.Functions())+len(cat.Database().Publications)+len(cat.TextSearch().All())+len(cat.Database().Collations) == 0 &&
		!slices.ContainsFunc(cat.Schemas(), func(s *catalog.Schema) bool { return !s.System && s.Name != "public" })
}

// Stage is a step of an import.
type Stage string

const (
	// Begin creates the roles, the database and its objects. Tables accept any row that fits their
	// columns and unique keys: they lack checks, foreign keys, triggers, generation expressions,
	// range policies and vector indexes.
	Begin Stage = "begin"
	// Finish completes the tables without checking their rows, and opens the database.
	Finish Stage = "finish"

	// Fork makes the target a branch of the session's database at Request.At. It takes no objects, nor
	// do the next two.
	Fork Stage = "fork"
	// Retire empties a branch that is being merged, until the next Fork.
	Retire Stage = "retire"
	// DefineRegion gives the session's database Request.Region.
	DefineRegion Stage = "region"

	// Identify makes Request.ID the cluster's system ID, unless it has one. It takes no objects.
	Identify Stage = "identify"
)

// Request is the argument of helios.import_catalog, as JSON.
type Request struct {
	Stage    Stage    `json:"stage"`
	Database string   `json:"database"` // the target
	Objects  *Objects `json:"objects"`

	// ID identifies the import of a whole database, which refuses connections between the stages.
	// Begin does nothing if it has already run with this ID, and discards an unfinished import with
	// another. Without an ID the objects are added to an existing database, and the caller runs both
	// stages in one transaction.
	ID string `json:"id,omitempty"`

	// MergeRoles gives existing roles the memberships and settings that they lack.
	MergeRoles bool `json:"mergeRoles,omitempty"`

	// Fingerprints has Fork fill catalog.Branch.Replaceable. Processes of protocol version 7 do not set it.
	Fingerprints bool `json:"fingerprints,omitempty"`

	At     uint64          `json:"at,omitempty"`
	Region *catalog.Region `json:"region,omitempty"` // with Begin, it permits an import into a region
}

// Statement returns the call that carries out the request.
func (r Request) Statement() string {
	text, _ := json.Marshal(r) // the types have nothing that could fail
	return sql.Print(&sql.ImportCatalog{Request: string(text)})
}

// LoaderName is the application_name with which a superuser can connect between the stages.
const LoaderName = "helios restore"
