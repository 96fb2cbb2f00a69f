package pgclient

import (
	"fmt"
	"slices"
)

// generatedSince is the version of PostgreSQL that can publish generated columns. It refuses UPDATE and DELETE on a
// table whose publication leaves out one of the replica identity.
const generatedSince = 18

// SendsGenerated reports whether a publisher of a version can send the values of generated columns.
func SendsGenerated(major int) bool { return major >= generatedSince }

// GeneratedOption returns the parameter, or "", that a publication of tables needs on a PostgreSQL of some version
// for their generated columns. It refuses a table that no publication would serve.
func GeneratedOption(major int, tables ...*Table) (option string, _ error) {
	for _, t := range tables {
		for _, c := range t.Columns {
			inKey := slices.Contains(t.Identity, c.Name)
			switch {
			case !c.Generated, !inKey && !t.FullIdentity:
			case c.Virtual:
				return "", fmt.Errorf("the virtual column %s is part of the replica identity of %s, so publishing the table would make "+
					"its UPDATE and DELETE fail: add a primary key, or make the column STORED", c.Name, t)
			case SendsGenerated(major):
				option = "publish_generated_columns = stored"
			case inKey:
				return "", fmt.Errorf("PostgreSQL %d does not send the generated column %s, by which rows of %s are found: "+
					"run ALTER TABLE %[3]s REPLICA IDENTITY FULL", major, c.Name, t)
			}
		}
	}
	return option, nil
}
