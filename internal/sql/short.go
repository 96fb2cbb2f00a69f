package sql

import "strings"

// parseShort reads the statements by which a router commits over shards, spelt as it spells them;
// nil for any other text. Each names its transaction, so that no cache has seen it, and the way
// through PostgreSQL's parser costs more than running them.
func parseShort(text string) []Parsed {
	const setCommit, commit = "SET LOCAL helios.commit = ", "; COMMIT"
	head, rest, _ := strings.Cut(text, "'")
	name, tail, closed := strings.Cut(rest, "'")
	if !closed {
		return nil
	}
	kind := ""
	switch {
	case head == setCommit && tail == commit:
		set := &Set{Name: "helios.commit", Local: true, Values: []Expr{&Literal{Kind: 's', Text: name, At: At(len(head))}}}
		return []Parsed{
			{Statement: set, Text: text[:len(text)-len(commit)]},
			{Statement: &Transaction{Kind: "commit"}, Text: "COMMIT", Offset: len(text) - len("COMMIT")},
		}
	case tail != "":
		return nil
	case head == "PREPARE TRANSACTION ":
		kind = "prepare"
	case head == "COMMIT PREPARED ":
		kind = "commit prepared"
	default:
		return nil
	}
	return []Parsed{{Statement: &Transaction{Kind: kind, Name: name}, Text: text}}
}
