package sqltext

import "testing"

func TestNamesThatAreValues(t *testing.T) {
	for text, want := range map[string]string{
		`ALTER DATABASE d SET app.secret TO "hush"`:   `ALTER DATABASE d SET app.secret TO ?`,
		`SET LOCAL app.key = hush, "more"; SELECT a`:  `SET LOCAL app.key = ?, ?; SELECT a`,
		`SET app.key = "hu""sh`:                       `SET app.key = ??`,
		`CREATE ROLE r LOGIN PASSWORD "hush" INHERIT`: `CREATE ROLE r LOGIN PASSWORD ? INHERIT`,
		`alter user r password hush`:                  `alter user r password ?`,
		`UPDATE t SET a = b WHERE password = 'x'`:     `UPDATE t SET a = b WHERE password = ?`,
		`SELECT password FROM "Users"`:                `SELECT password FROM "Users"`,
	} {
		if got := WithoutConstants(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
