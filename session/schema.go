package session

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// createSchema is CREATE SCHEMA with definitions of what is in it. They run after it in the
// same transaction, in PostgreSQL's order, while the schema stands first in the search path.
func (s *Session) createSchema(ctx context.Context, x *sql.CreateSchema, po *portal) (string, error) {
	for _, e := range x.Elements {
		if name := schemaOf(e); name != "" && name != x.Name {
			return "", types.Errorf("42P15", "CREATE specifies a schema (%s) different from the one being created (%s)", name, x.Name)
		}
	}
	bare := *x
	bare.Elements = nil
	tag, err := s.ddl(ctx, &bare, po)
	if err != nil {
		return "", err
	}
	before := s.values
	defer s.setValues(before)
	path, _ := before.get("search_path")
	if strings.TrimSpace(path) != "" {
		path = ", " + path
	}
	s.setValues(before.with("search_path", sql.QuoteIdent(x.Name)+path, true))
	elements := slices.Clone(x.Elements)
	slices.SortStableFunc(elements, func(a, b sql.Statement) int { return cmp.Compare(elementOrder(a), elementOrder(b)) })
	for _, e := range elements {
		if _, err := s.ddl(ctx, e, po); err != nil {
			return "", err
		}
	}
	return tag, nil
}

// schemaOf is the schema that a definition names for what it makes, "" for none.
func schemaOf(stmt sql.Statement) string {
	var name sql.Name
	switch x := stmt.(type) {
	case *sql.CreateTable:
		name = x.Name
	case *sql.CreateView:
		name = x.Name
	case *sql.CreateSequence:
		name = x.Name
	case *sql.CreateIndex:
		name = x.Table
	}
	if len(name) < 2 {
		return ""
	}
	return name[len(name)-2]
}

func elementOrder(stmt sql.Statement) int {
	switch stmt.(type) {
	case *sql.CreateSequence:
		return 0
	case *sql.CreateTable:
		return 1
	case *sql.CreateView:
		return 2
	case *sql.CreateIndex:
		return 3
	}
	return 4
}
