package sql

// DatabaseOf returns the name by which a statement sets the owner, the privileges, the limit of connections or the
// settings of one database, or nil.
func DatabaseOf(stmt Statement) *string {
	switch s := stmt.(type) {
	case *AlterSettings:
		if s.Database != "" {
			return &s.Database
		}
	case *AlterDatabase:
		if len(s.Options) == 1 && s.Options[0].Name == "connection_limit" {
			return &s.Name
		}
	case *AlterTable:
		if s.Kind == "database" {
			return &s.Name[0]
		}
	case *Grant:
		if s.Kind == "database" && len(s.Objects) == 1 {
			return &s.Objects[0][0]
		}
	}
	return nil
}
