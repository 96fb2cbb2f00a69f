package catalogcopy

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TemplateCopy is the cause with which package ddl refuses a valid CREATE DATABASE whose template holds more than
// schemas and extensions. Such a copy takes several transactions, so the session has it made by an import.
type TemplateCopy struct {
	Template types.OID
	Database catalog.Database // the new one with the statement's options, and without an OID
}

func (*TemplateCopy) Error() string { return "the template must be copied by an import" }

// HasObjects reports whether a database holds more than schemas, extensions and default privileges.
func HasObjects(cat *catalog.Catalog) bool {
	for r := range cat.Relations() {
		if !r.Virtual {
			return true
		}
	}
	d := cat.Database()
	return len(cat.Enums())+len(cat.Domains())+len(cat.Functions())+len(d.Publications)+len(cat.TextSearch().All())+len(d.Collations) > 0
}
