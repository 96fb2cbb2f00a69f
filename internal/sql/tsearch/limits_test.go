package tsearch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// expiring is a context that is done after its error has been asked for a number of times.
type expiring struct {
	context.Context
	cancel context.CancelFunc
	left   int
}

func (c *expiring) Err() error {
	if c.left--; c.left <= 0 {
		c.cancel()
	}
	return c.Context.Err()
}

func parsed(t *testing.T, oid types.OID, text string) types.Value {
	t.Helper()
	v, err := types.ParseText(types.T(oid), text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestCoverDensityIsCancelled checks that the context is asked within the evaluation of one cover.
func TestCoverDensityIsCancelled(t *testing.T) {
	var words []string
	for i := range 20 {
		words = append(words, fmt.Sprintf("w%d:%d", i, i+1))
	}
	v, q := parsed(t, types.TSVectorOID, strings.Join(words, " ")), parsed(t, types.TSQueryOID, strings.Repeat("w:* & ", 900)+"w:*")
	ctx := &expiring{left: 100}
	ctx.Context, ctx.cancel = context.WithCancel(t.Context())
	if _, err := Prepare(q.AsTSQuery()).RankCoverDensity(ctx, v.AsTSVector(), &Weights{1, 1, 1, 1}, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
}

func TestHeadlineIsBounded(t *testing.T) {
	options, err := ParseHeadlineOptions("HighlightAll=true,StartSel=" + strings.Repeat("x", 32000))
	if err != nil {
		t.Fatal(err)
	}
	q := parsed(t, types.TSQueryOID, "a")
	if _, err := Configs()[0].Headline(t.Context(), strings.Repeat("a ", 3000), Prepare(q.AsTSQuery()), options); err == nil || types.CodeOf(err) != "54000" {
		t.Errorf("error %v, want 54000", err)
	}
}
