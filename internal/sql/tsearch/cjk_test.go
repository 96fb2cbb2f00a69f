package tsearch

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestCJK(t *testing.T) {
	c := Configs()[len(Configs())-1]
	for _, x := range []struct{ text, query, headline string }{
		{"東京タワーに行く", "タワー", "東京<b>タ</b><b>ワ</b><b>ー</b>に行く"},
		{"我们在北京大学学习", "北京 学习", "我们在<b>北</b><b>京</b>大学<b>学</b><b>习</b>"},
		{"小猫咪", "猫", "小<b>猫</b>咪"},
		{"데이터베이스를 만들다", "베이스", "데이터<b>베</b><b>이</b><b>스</b>를 만들다"},
		{"新しいｉＰｈｏｎｅ15を買う", "IPHONE15", "新しい<b>ｉＰｈｏｎｅ15</b>を買う"},
		{"京都の東", "東京", ""},
		{"北京。大学", "京大", ""},
	} {
		v, err := c.Vector(t.Context(), x.text)
		if err != nil {
			t.Fatal(err)
		}
		root, err := c.PlainQuery(t.Context(), x.query)
		if err != nil {
			t.Fatal(err)
		}
		if got := Prepare(root).Matches(v.AsTSVector()); got != (x.headline != "") {
			t.Errorf("%s matches %s: %t", root, types.ToText(types.T(types.TSVectorOID), v), got)
		}
		options, _ := ParseHeadlineOptions("HighlightAll=true")
		if got, err := c.Headline(t.Context(), x.text, Prepare(root), options); x.headline != "" && got != x.headline || err != nil {
			t.Errorf("headline %s, %v; want %s", got, err, x.headline)
		}
	}
	v, _ := c.Vector(t.Context(), "北京大学 の 図書館")
	for phrase, want := range map[string]bool{"北京大学": true, "大学の図書": false, "大学 の 図書": true, "図書 北京": false} {
		if root, _ := c.PhraseQuery(t.Context(), phrase); Prepare(root).Matches(v.AsTSVector()) != want {
			t.Errorf("phrase %s matches: %t", root, !want)
		}
	}
}
