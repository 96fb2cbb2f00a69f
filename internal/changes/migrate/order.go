package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// orderProbe sorts words that tell byte order and the common languages apart. Locale names cannot be compared,
// because each provider and version has its own.
const orderProbe = `SELECT string_agg(word, ' ' ORDER BY word) FROM unnest($1::text[]) word`

var probeWords = []string{"a", "A", "B", "ad", "af", "az", "cz", "ch", "d", "i", "k", "nz", "oz", "y", "z", "9", "10"}

// accentedWords are left out for a source whose encoding may lack them.
var accentedWords = []string{"ä", "å", "ç", "é", "ña", "ö"}

// checkOrder reports a target that orders text differently than the source.
func (c *checker) checkOrder(ctx context.Context) error {
	var provider, locale, encoding string
	err := c.from.QueryRow(ctx, `SELECT coalesce(j ->> 'datlocprovider', 'c'),
		coalesce(j ->> 'datlocale', j ->> 'daticulocale', j ->> 'datcollate'),
		current_setting('server_encoding') FROM (SELECT to_jsonb(d) FROM pg_database d WHERE datname = current_database()) d (j)`).
		Scan(&provider, &locale, &encoding)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	words := probeWords
	if encoding == "UTF8" {
		words = append(accentedWords, words...)
	}
	theirs, err := pgclient.Value[string](ctx, c.from, orderProbe, words)
	ours, oursErr := pgclient.Value[string](ctx, c.to, orderProbe, words)
	if err = cmp.Or(err, oursErr); err != nil {
		return err
	}
	clause := "LOCALE " + sql.QuoteLiteral(locale)
	if provider == "i" {
		clause = "LOCALE_PROVIDER icu ICU_" + clause
	}
	object := "collation " + locale
	switch bytewise := theirs[:len("10 9 A B")] == "10 9 A B"; {
	case theirs != ours && c.IgnoreCollation:
		c.add("warning", object, errors.New("the target database orders text differently"))
	case theirs != ours:
		c.add("error", object, fmt.Errorf("the target database orders text differently: "+
			"create it with CREATE DATABASE … TEMPLATE template0 %s, or pass --ignore-collation", clause))
	case provider == "c" && !bytewise:
		c.add("warning", object, errors.New("libc orders punctuation differently than Helios"))
	}
	return nil
}
