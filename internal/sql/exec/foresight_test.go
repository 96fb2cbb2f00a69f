package exec_test

import (
	"testing"
)

// TestFramesFetched holds that what reads the row around it fetches what belongs to such rows, of
// many with one question.
func TestFramesFetched(t *testing.T) {
	c := newCluster(t, 3)
	c.transcript(t, `create table p (id int primary key, least int);
		create table c (pid int, n int, note text, primary key (pid, n)) with (shard_key = n);
		insert into p select g, 7 from generate_series(1, 300) g;
		insert into c select g, m, 'x' from generate_series(1, 300) g, generate_series(1, 10) m`, false)
	for _, x := range []struct {
		text            string
		questions, rows int
	}{
		{"select id, (select count(*) from c where pid = p.id) from p where id <= 10", 2, 10 + 10*3},
		{"select id, (select count(*) from c where pid = p.id) from p", 5, 300 + 300*3},
		{"select id, exists (select 1 from c where pid = p.id and n > least) from p where id <= 10", 2, 10 + 10*3},
		{"select id from p where id <= 10 and (select sum(n) from c where pid = p.id and n > least) > 5", 2, 10 + 10*3},
		{"select p.id, l.n from p, lateral (select n from c where pid = p.id order by n desc limit 1) l where p.id <= 10", 2, 10 + 10*3},
		{"select p.id, l.n from p, lateral (select n, note from c where pid = p.id and n > least offset 0) l", 5, 300 + 300*3},
	} {
		c.sent, c.rows = nil, 0
		if out := c.transcript(t, x.text, false); len(c.sent) > x.questions || c.rows > x.rows || len(out) < 20 {
			t.Errorf("%s: %d questions, want %d; %d rows, want %d\n%.200s", x.text, len(c.sent), x.questions, c.rows, x.rows, out)
		}
	}
}
