package conninfo

import "testing"

func TestWithoutPassword(t *testing.T) {
	for text, want := range map[string]string{
		`host=h password=secret user=u`:                   "host=h user=u",
		`password = 'a \' port=1' dbname='x y'`:           "dbname='x y'",
		`host=h sslpassword=a\ b=c port=1`:                "host=h port=1",
		`host=h password='unterminated x=y`:               "host=h",
		`postgres://u:se@cret@h:1,i:2/db?sslmode=require`: "postgres://u@h:1,i:2/db?sslmode=require",
		`postgresql://h:1/db?pass%77ord=secret&user=a@b`:  "postgresql://h:1/db?user=a@b",
		`postgres://u@h/db?password=secret`:               "postgres://u@h/db",
	} {
		if got := WithoutPassword(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
