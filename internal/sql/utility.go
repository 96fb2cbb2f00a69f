package sql

// Statements other than queries.
type (
	// CreateTable is CREATE TABLE, or CREATE TABLE AS when Query is set.
	CreateTable struct {
		Name         Name
		IfNotExists  bool
		Temp         bool
		Unlogged     bool
		Materialized bool // CREATE MATERIALIZED VIEW; Query is set
		Columns      []ColumnDef
		Constraints  []Constraint
		Options      []Option // WITH (…)
		Query        *Select
		NoData       bool
		OnCommit     string // "", "preserve rows", "delete rows", "drop"
		Like         []Name
		LikeOptions  [][]string // for each of Like what it includes: "defaults", "indexes", "all" …
		LikeAfter    []int      // for each of Like the number of Columns written before it
		PartitionBy  *PartitionBy
		PartitionOf  *Partition // Columns then have no types: they add to those of the parent
	}
	// CreateIndex is CREATE INDEX.
	CreateIndex struct {
		Name             string
		Table            Name
		Unique           bool
		Concurrently     bool
		IfNotExists      bool
		Method           string // "btree" when not said
		Keys             []IndexKey
		Include          []string
		Where            Expr
		Options          []Option
		NullsNotDistinct bool
		Only             bool // not on the table's partitions
	}
	// CreateSchema, CreateSequence, CreateView, CreateExtension, CreateDatabase.
	CreateSchema struct {
		Name        string
		IfNotExists bool
		Owner       string
		Elements    []Statement // definitions of what is in it
	}
	CreateSequence struct {
		Name        Name
		IfNotExists bool
		Temp        bool
		Options     []Option
	}
	CreateView struct {
		Name    Name
		Replace bool
		Columns []string
		Query   *Select
		Temp    bool
		Options []Option
	}
	CreateExtension struct {
		Name        string
		IfNotExists bool
		Options     []Option
	}
	// AlterExtension is ALTER EXTENSION … UPDATE; the one option there may be is new_version.
	AlterExtension struct {
		Name    string
		Options []Option
	}
	// CreateDomain is CREATE DOMAIN; its constraints are defaults, NOT NULL and CHECK.
	CreateDomain struct {
		Name        Name
		Type        TypeName
		Collation   Name
		Constraints []Constraint
	}
	// AlterDomain is ALTER DOMAIN: Kind is "set default" (to Constraint's Expr), "drop default",
	// "set not null", "drop not null", "add" Constraint, and "drop" or "validate" the one of its
	// name.
	AlterDomain struct {
		Name       Name
		Kind       string
		Constraint Constraint
		IfExists   bool
		Cascade    bool
	}
	// CreateEnum is CREATE TYPE … AS ENUM.
	CreateEnum struct {
		Name   Name
		Labels []string
	}
	// AlterEnum is ALTER TYPE … ADD VALUE, before or (After) behind Neighbor if there is
	// one, or RENAME VALUE when Old is set.
	AlterEnum struct {
		Name        Name
		Old, New    string
		Neighbor    string
		After       bool
		IfNotExists bool
	}
	CreateDatabase struct {
		Name    string
		Options []Option
	}
	// AlterDatabase is ALTER DATABASE … WITH; names and owners change as those of others.
	AlterDatabase struct {
		Name    string
		Options []Option
	}
	// AlterSettings is ALTER ROLE or ALTER DATABASE … SET and RESET: what sessions begin
	// with. Role "" is every role, Database "" every database.
	AlterSettings struct {
		Role, Database string
		Set            *Set
	}
	// Refresh is REFRESH MATERIALIZED VIEW.
	Refresh struct {
		Name         Name
		Concurrently bool
		NoData       bool
	}
	// Reindex is REINDEX; Kind is "index", "table", "schema", "database" or "system".
	Reindex struct {
		Kind         string
		Name         Name
		Concurrently bool
		Verbose      bool
	}
	// CreateRole is CREATE ROLE/USER; AlterRole is ALTER ROLE.
	CreateRole struct {
		Name    string
		Login   bool // CREATE USER
		Options []Option
	}
	AlterRole struct {
		Name    string
		Options []Option
	}
	// Drop is DROP of any object; Kind is "table", "index", "schema", "sequence",
	// "view", "database", "role", "extension", "type".
	Drop struct {
		Kind         string
		Names        []Name
		IfExists     bool
		Cascade      bool
		Concurrently bool
		Options      []Option // of DROP DATABASE: force
	}
	// AlterTable is ALTER TABLE/INDEX/SEQUENCE/VIEW with its commands.
	AlterTable struct {
		Kind     string // "table", "index", "sequence", "view"
		Name     Name
		IfExists bool
		Cmds     []AlterCmd
		Only     bool // not the partitions of the table
	}
	// Rename is ALTER … RENAME; Column or Constraint is set when one of those is renamed.
	Rename struct {
		Kind       string
		Name       Name
		Column     string
		Constraint string
		NewName    string
		IfExists   bool
	}
	// Truncate is TRUNCATE.
	Truncate struct {
		Tables          []Name
		RestartIdentity bool
		Only            []Name // those of Tables that are named with ONLY
		Cascade         bool
	}
	// Comment is COMMENT ON; Text nil removes it.
	Comment struct {
		Kind string // "table", "column", "index", "schema", "database", …
		Name Name   // for a column its last part is the column
		Text *string
	}
	// Grant is GRANT or REVOKE of privileges on objects, or of Roles when Kind is "role".
	// Kind "all tables in schema" (sequences, functions …) has the schemas as Objects.
	// Grantees are role names, "public", "current_user" ….
	Grant struct {
		Revoke      bool
		Kind        string
		Privileges  []Privilege // empty means ALL
		Roles       []string
		Objects     []Name
		Routines    []Signature // in place of Objects
		Grantees    []string
		GrantOption bool // of roles: ADMIN OPTION
		Cascade     bool
		Grantor     string // of roles: GRANTED BY, "" when not said
	}
	// Privilege is one privilege of GRANT, on whole objects or on columns; Name "" is ALL.
	Privilege struct {
		Name    string
		Columns []string
	}
	// DefaultPrivileges is ALTER DEFAULT PRIVILEGES: what Grant says, which names no objects,
	// holds for what the roles (none: the current one) make in the schemas (none: anywhere).
	DefaultPrivileges struct {
		Roles   []string
		Schemas []string
		Grant   *Grant
	}
	// DropOwned is DROP OWNED BY, ReassignOwned is REASSIGN OWNED BY.
	DropOwned struct {
		Roles   []string
		Cascade bool
	}
	ReassignOwned struct {
		Roles []string
		To    string
	}

	// Transaction is BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK TO and the
	// prepared ones; Kind is "begin", "start transaction", "commit", "rollback", "savepoint", "release",
	// "rollback to", "prepare", "commit prepared", "rollback prepared".
	Transaction struct {
		Kind       string
		Name       string // savepoint or gid
		Isolation  string // "", "read committed", "repeatable read", "serializable", "read uncommitted"
		ReadOnly   *bool
		Deferrable *bool
		Chain      bool
	}
	// Set is SET, SET LOCAL, RESET (Reset) and RESET ALL (Reset with Name "all"). Values
	// nil without Reset means TO DEFAULT. SET TRANSACTION and SET SESSION CHARACTERISTICS
	// have the Names "transaction" and "session characteristics" and their modes, such as
	// "isolation level read committed" or "read only", as Values; SET TRANSACTION SNAPSHOT
	// is "transaction snapshot"; SET CONSTRAINTS is "constraints", its first value
	// "deferred" or "immediate", the others the constraints' names (none means ALL).
	Set struct {
		Name    string
		Local   bool
		Reset   bool
		Values  []Expr
		Current bool // FROM CURRENT, in the definition of a routine
	}
	// Show is SHOW name; "all" for SHOW ALL.
	Show struct{ Name string }
	// Explain is EXPLAIN.
	Explain struct {
		Options   []Option // analyze, verbose, format, …
		Statement Statement
	}
	// Copy is COPY table or query FROM/TO STDIN/STDOUT or a file.
	Copy struct {
		Table   Name
		Columns []string
		Query   Statement
		From    bool
		Program bool
		File    string // "" means STDIN or STDOUT
		Options []Option
		Where   Expr
	}
	// Prepare, Execute, Deallocate are the SQL-level prepared statements.
	Prepare struct {
		Name      string
		Types     []TypeName
		Statement Statement
	}
	Execute struct {
		Name string
		Args []Expr
	}
	Deallocate struct {
		Name string // "" means ALL
	}
	// DeclareCursor, Fetch (and MOVE), CloseCursor.
	DeclareCursor struct {
		Name   string
		Query  *Select
		Hold   bool
		Scroll string // "", "scroll", "no scroll"
		Binary bool
	}
	Fetch struct {
		Cursor    string
		Move      bool
		Direction string // "forward", "backward", "absolute", "relative"
		Count     int64
		All       bool
	}
	CloseCursor struct{ Name string } // "" means ALL
	// Call is CALL procedure(…).
	Call struct{ Func *FuncCall }
	// Discard is DISCARD ALL/PLANS/SEQUENCES/TEMP.
	Discard struct{ What string }
	// Listen is LISTEN channel.
	Listen struct{ Channel string }
	// Notify is NOTIFY channel, 'payload'.
	Notify struct{ Channel, Payload string }
	// Unlisten is UNLISTEN channel, "" for all.
	Unlisten struct{ Channel string }
	// LockTable is LOCK TABLE.
	LockTable struct {
		Tables []Name
		Mode   string
		NoWait bool
	}
	// Analyze is ANALYZE or VACUUM.
	Analyze struct {
		Vacuum  bool
		Tables  []Name
		Only    [][]string // columns named of each table, none for all
		Options []Option
	}
	// Checkpoint is CHECKPOINT.
	Checkpoint struct{}
	// Unsupported is a statement of PostgreSQL's grammar that Helios does not have; What
	// is its name for the 0A000 message, such as "CREATE TRIGGER".
	Unsupported struct{ What string }
)

// Option is name = value in WITH (…), EXPLAIN (…), COPY … WITH (…) and the like.
// Namespace is the part before the dot of helios.shard_key. Value is nil when only the
// name was given; a bare word, a quoted string and a number all arrive as their text.
type Option struct {
	Namespace string   `json:"namespace,omitempty"`
	Name      string   `json:"name"`
	Value     *string  `json:"value,omitempty"`
	List      []string `json:"list,omitempty"` // for options that take a list: FORCE_QUOTE (a, b); "*" alone for a star
}

// ColumnDef is a column of CREATE TABLE, ADD COLUMN or a function's column list.
type ColumnDef struct {
	Name        string
	Type        TypeName
	Collation   Name
	Constraints []Constraint
	At          At
}

// Constraint is a column or table constraint. Kind is "not null", "null", "default",
// "check", "primary key", "unique", "foreign key", "exclude", "identity", "generated".
type Constraint struct {
	Kind              string
	Name              string
	Columns           []string
	Expr              Expr // default, check, generated
	Always            bool // identity: ALWAYS, not BY DEFAULT
	Sequence          []Option
	Include           []string
	NullsNotDistinct  bool
	RefTable          Name
	RefColumns        []string
	OnDelete          string   // "no action", "restrict", "cascade", "set null", "set default"
	SetColumns        []string // that ON DELETE SET NULL or DEFAULT sets; none: all
	OnUpdate          string
	Match             string // "simple", "full"
	Deferrable        bool
	InitiallyDeferred bool
	NotValid          bool
	Index             string // USING INDEX
	Options           []Option
	Exclusion         *Exclusion // with Expr as its WHERE
}

// Exclusion is the method and the elements of an EXCLUDE constraint.
type Exclusion struct {
	Method    string
	Keys      []IndexKey
	Operators []Name // one for each key
}

// IndexKey is a column or expression of an index.
type IndexKey struct {
	Column     string
	Expr       Expr
	OpClass    Name
	Desc       bool
	NullsFirst bool
	NullsLast  bool
	Collation  Name
}

// AlterCmd is one command of ALTER TABLE. Kind is "add column", "drop column",
// "alter type", "set default", "drop default", "set not null", "drop not null",
// "add constraint", "drop constraint", "set options", "reset options", "owner",
// "set schema", "validate constraint", "alter constraint" (Constraint), "add identity" (Constraint), "set identity"
// (Options), "drop identity", "drop expression", "unsupported" (Name tells what). Of ALTER SEQUENCE
// the sequence's own options are "set options".
type AlterCmd struct {
	Kind       string
	Name       string // column, constraint, owner or schema
	Column     *ColumnDef
	Constraint *Constraint
	Expr       Expr // default, or USING of alter type
	Type       *TypeName
	Collation  Name
	Options    []Option
	IfExists   bool       // or IF NOT EXISTS for add column
	Partition  *Partition // of "attach partition" and "detach partition"
	Cascade    bool
}

func (*CreateTable) statement()       {}
func (*CreateIndex) statement()       {}
func (*CreateSchema) statement()      {}
func (*CreateSequence) statement()    {}
func (*CreateView) statement()        {}
func (*CreateExtension) statement()   {}
func (*AlterExtension) statement()    {}
func (*CreateDomain) statement()      {}
func (*AlterDomain) statement()       {}
func (*CreateEnum) statement()        {}
func (*AlterEnum) statement()         {}
func (*CreateDatabase) statement()    {}
func (*AlterDatabase) statement()     {}
func (*AlterSettings) statement()     {}
func (*Reindex) statement()           {}
func (*Refresh) statement()           {}
func (*CreateRole) statement()        {}
func (*AlterRole) statement()         {}
func (*Drop) statement()              {}
func (*AlterTable) statement()        {}
func (*Rename) statement()            {}
func (*Truncate) statement()          {}
func (*Comment) statement()           {}
func (*Grant) statement()             {}
func (*DefaultPrivileges) statement() {}
func (*DropOwned) statement()         {}
func (*ReassignOwned) statement()     {}
func (*Transaction) statement()       {}
func (*Set) statement()               {}
func (*Show) statement()              {}
func (*Explain) statement()           {}
func (*Copy) statement()              {}
func (*Prepare) statement()           {}
func (*Execute) statement()           {}
func (*Deallocate) statement()        {}
func (*DeclareCursor) statement()     {}
func (*Fetch) statement()             {}
func (*CloseCursor) statement()       {}
func (*Call) statement()              {}
func (*Discard) statement()           {}
func (*Listen) statement()            {}
func (*Notify) statement()            {}
func (*Unlisten) statement()          {}
func (*LockTable) statement()         {}
func (*Analyze) statement()           {}
func (*Checkpoint) statement()        {}
func (*Unsupported) statement()       {}
