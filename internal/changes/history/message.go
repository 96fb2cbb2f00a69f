package history

// Prefixes of the logical messages in which pgoutput carries what PostgreSQL's protocol lacks.
const (
	SchemaPrefix   = "helios.schema"   // the content is a SchemaMessage in JSON
	DDLPrefix      = "helios.ddl"      // the content is a Definition
	SequencePrefix = "helios.sequence" // the content is a SequenceMessage in JSON
)

// OwnPrefixes is how all those prefixes begin.
const OwnPrefixes = "helios."

// SequenceMessage is the state of a sequence, as setval takes it.
type SequenceMessage struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Value  int64  `json:"value"`
	Called bool   `json:"called"`
}

// SchemaMessage precedes a commit's definitions, for a publication that follows DDL. It states effects
// that their texts do not show.
type SchemaMessage struct {
	// Dropped has the names before the commit. A column counts also if it has left the publication.
	Dropped []Object `json:"dropped,omitempty"`
	// Unlogged are the published tables among them that no definition drops, as with DROP OWNED.
	Unlogged []Object `json:"unlogged,omitempty"`
	// Joined are the tables that were not published before the commit, by their names after it.
	Joined []Table `json:"joined,omitempty"`
	// Replaced are the tables that are sent as a truncation and inserts, although nobody has truncated them.
	Replaced []ReplacedTable `json:"replaced,omitempty"`
}

// ReplacedTable is a table of Relation messages, with the number of its rows before the commit.
type ReplacedTable struct {
	OID  uint32 `json:"oid"`
	Rows int64  `json:"rows"`
}

// Object is a table, a view, or a column of a table.
type Object struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Column string `json:"column,omitempty"`
	View   bool   `json:"view,omitempty"`
}

// Table names a table of Relation messages.
type Table struct {
	OID    uint32 `json:"oid"`
	Schema string `json:"schema"`
	Name   string `json:"name"`
}
