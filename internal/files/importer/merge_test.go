package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnConflict(t *testing.T) {
	query(t, `CREATE TABLE fresh (id int PRIMARY KEY, code text, body text NOT NULL, v vector(1), CONSTRAINT by_code UNIQUE (code) INCLUDE (body));
		INSERT INTO fresh VALUES (1, 'a', 'one', '[1]'), (2, 'b', 'two', '[2]')`)
	for _, c := range []struct {
		action, key, data, result, rows string
	}{
		{update, "", `{"id":1,"v":[5]}` + "\n" + `{"id":9,"v":[9]}`, "Loaded:1 Rejected:1", "1|a|one|[5] / 2|b|two|[2]"},
		{update, "code", "code,v\nb,[6]\n", "Loaded:1", "1|a|one|[5] / 2|b|two|[6]"},
		{update, "by_code", "code,v\nb,[7]\n", "Loaded:1", "2|b|two|[7]"},
		{skip, "", "id,body\n1,x\n3,three\n", "Loaded:1 Rejected:0 Skipped:0 Existing:1", "1|a|one|[5] / 2|b|two|[7] / 3||three|"},
		{update, "", "id,code,body,v\n3,c,x,\n4,a,taken,\n3,c,last,[3]\n", "Loaded:2 Rejected:1", "2|b|two|[7] / 3|c|last|[3]"},
		{update, "body", "body,v\none,[0]\n", "no unique key body", "1|a|one|[5]"},
		{update, "", `{"v":[0]}`, "no column for id", "1|a|one|[5]"},
		{update, "", "id\n1\n", "nothing to update", "1|a|one|[5]"},
	} {
		o := Options{Table: "fresh", OnConflict: c.action, Rejects: filepath.Join(t.TempDir(), "bad.jsonl")}
		if c.key != "" {
			o.ConflictKey = []string{c.key}
		}
		expect(t, run(t, o, write(t, "f.txt", c.data)), c.result)
		expect(t, query(t, "SELECT * FROM fresh ORDER BY id"), c.rows)
	}
}

func TestRefreshOfRewrittenFile(t *testing.T) {
	dir, o := t.TempDir(), Options{Table: "refreshed", Create: true, PrimaryKey: []string{"id"}, OnConflict: update, batchRows: 1}
	writeIn(dir, "f.csv", "id,n\n1,1\n2,2\n")
	expect(t, run(t, o, dir), "Loaded:2")
	writeIn(dir, "f.csv", "id,n\n1,10\n2,20\n")
	expect(t, run(t, o, dir), "--restart")
	o.Restart = true
	expect(t, run(t, o, dir), "Loaded:2")
	expect(t, query(t, "SELECT count(*), sum(n) FROM refreshed"), "2|30")
}

// TestUpdateAfterRowsWereLeftOut imports one file in several modes. Only rows that an earlier run has written count
// as updated.
func TestUpdateAfterRowsWereLeftOut(t *testing.T) {
	query(t, "CREATE TABLE twice (id int PRIMARY KEY, n int CHECK (n > 0)); INSERT INTO twice VALUES (2, 1)")
	file, rejects := write(t, "f.csv", "id,n\n1,10\n2,20\n3,-1\n"), filepath.Join(t.TempDir(), "bad.jsonl")
	o := Options{Table: "twice", batchRows: 1}
	expect(t, run(t, o, file), "--on-conflict")
	o.OnConflict, o.Rejects = skip, rejects
	expect(t, run(t, o, file), "Loaded:0 Rejected:1 Skipped:1 Existing:1")
	o.OnConflict = update
	expect(t, run(t, o, file), "pass --restart")
	o.Restart = true
	expect(t, run(t, o, file), "Loaded:2 Rejected:1")
	o.Restart = false
	expect(t, run(t, o, file), "Loaded:0 Rejected:0 Skipped:3")
	expect(t, query(t, "SELECT * FROM twice ORDER BY id"), "1|10 / 2|20")
}

func TestNoticeOfRequiredColumn(t *testing.T) {
	query(t, "CREATE TABLE required (id int PRIMARY KEY, n int, body text NOT NULL, title text)")
	var notices string
	o := Options{Table: "required", OnConflict: update, Notice: func(text string) { notices += text }}
	run(t, o, write(t, "f.csv", "id,n\n1,1\n"))
	expect(t, notices, "no values for title, which will be NULL")
	expect(t, notices, "no values for body, which must not be NULL")
}

// TestUpdateLeavesAbsentKeys: each JSON line sets only its own keys, also after it was rejected and corrected.
func TestUpdateLeavesAbsentKeys(t *testing.T) {
	query(t, `CREATE TABLE sparse (id int PRIMARY KEY, title text NOT NULL, note text DEFAULT 'new', n int CHECK (n > 0));
		INSERT INTO sparse SELECT i, 'title', 'note', i FROM generate_series(1, 5) i`)
	rejects := filepath.Join(t.TempDir(), "bad.jsonl")
	expect(t, run(t, Options{Table: "sparse", OnConflict: update, Rejects: rejects}, write(t, "f.jsonl", `{"id": 1, "title": "one"}
		{"id": 2, "note": null, "n": 20}
		{"id": 1, "n": 10}
		{"id": 3, "title": "three"}
		{"id": 4}
		{"id": 5, "n": -50}
		{"id": 6, "title": "six"}`)), "Loaded:5 Rejected:1")
	corrected := strings.Replace(string(must(os.ReadFile(rejects))), `"n":-50`, `"n":50`, 1) + `{"id": 4, "note": "four"}`
	expect(t, run(t, Options{Table: "sparse", OnConflict: update}, write(t, "corrected.jsonl", corrected)), "Loaded:2")
	expect(t, query(t, "SELECT * FROM sparse ORDER BY id"),
		"1|one|note|10 / 2|title||20 / 3|three|note|3 / 4|title|four|4 / 5|title|note|50 / 6|six|new|")
}

// TestRepeatedKeysApplyInOrder repeats keys across batches, within one, in other shapes and in other spellings.
func TestRepeatedKeysApplyInOrder(t *testing.T) {
	query(t, "CREATE TABLE ordered (id numeric PRIMARY KEY, a int, b int); INSERT INTO ordered VALUES (1), (2)")
	lines := "id,a\n"
	for n := range 60 {
		lines += fmt.Sprintf("%d,%d\n", 1+n%2, n)
	}
	for _, c := range []struct {
		action, data, rows string
		batchRows          int
	}{
		{update, lines, "1|58| / 2|59|", 1},
		{update, "id,a\n1,1\n2,1\n1,2\n2.0,2\n", "1|2| / 2|2|", 0},
		{update, `{"id":1,"a":3}` + "\n" + `{"id":2,"a":4,"b":4}` + "\n" + `{"id":2,"a":5}`, "1|3| / 2|5|4", 0},
		{skip, "id,a\n3,1\n3,2\n3,3\n3,4\n", "3|1|", 1},
	} {
		o := Options{Table: "ordered", OnConflict: c.action, batchRows: c.batchRows}
		expect(t, run(t, o, write(t, "f.txt", c.data)), "Rejected:0")
		expect(t, query(t, "SELECT * FROM ordered ORDER BY id"), c.rows)
	}
}
