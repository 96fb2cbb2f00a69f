package history

// Prefixes of the logical messages in which pgoutput carries what PostgreSQL's protocol lacks.
const (
	DDLPrefix      = "helios.ddl"      // the content is a Definition
	SequencePrefix = "helios.sequence" // the content is a SequenceMessage in JSON
)

// SequenceMessage is the state of a sequence, as setval takes it.
type SequenceMessage struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Value  int64  `json:"value"`
	Called bool   `json:"called"`
}
