package storage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestOverlayIsACopy requires that an overlay and its base read like two independent maps, through
// garbage collection, and that removing the overlay frees what it has retained.
func TestOverlayIsACopy(t *testing.T) {
	const base, own = "r0001", "r0002"
	rapid.Check(t, func(rt *rapid.T) {
		s := openTest(t, vfs.NewMem())
		defer closeTest(t, s)
		models, now := map[string]map[string]string{base: {}}, hlc.Timestamp(0)
		gc := func() {
			if _, err := s.Collect(t.Context(), now); err != nil {
				rt.Fatal(err)
			}
		}
		for step := range 40 {
			if step == 10 {
				models[own] = maps.Clone(models[base])
				s.UpdateOverlays(map[OverlayPrefix]Overlay{OverlayPrefix([]byte(own)): {OverlayPrefix([]byte(base)), now}}, nil)
			}
			prefix, key := rapid.SampledFrom(slices.Sorted(maps.Keys(models))).Draw(rt, "side"), rapid.StringMatching("[a-f]").Draw(rt, "key")
			var b Batch
			if now++; rapid.IntRange(0, 2).Draw(rt, "op") == 0 {
				b.Delete([]byte(prefix + key))
				delete(models[prefix], key)
			} else {
				models[prefix][key] = fmt.Sprint(step)
				b.Put([]byte(prefix+key), []byte(models[prefix][key]))
			}
			if mustApply(t, s, wal.LSN(now), Commit(now, &b)); rapid.Bool().Draw(rt, "collect") {
				gc()
			}
			for prefix, model := range models {
				compareOverlaid(rt, s, prefix, model)
			}
		}
		s.UpdateOverlays(nil, []OverlayPrefix{OverlayPrefix([]byte(own))})
		gc()
		if left, err := s.Collect(t.Context(), now); left != 0 || err != nil {
			rt.Fatalf("%d versions stay behind: %v", left, err)
		}
	})
}

func compareOverlaid(t *rapid.T, s *Store, prefix string, want map[string]string) {
	sn := s.Snapshot(s.Visible(), nil)
	defer sn.Close()
	reader, err := sn.Reader()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	lo, hi, copied := []byte(prefix), []byte(prefix+"z"), map[string]string{}
	err = s.EachToCopy(lo, hi, func(v Version) error {
		if _, newer := copied[string(v.Key)]; !newer {
			copied[string(v.Key)] = string(v.Value)
		}
		return nil
	})
	var rows []string
	for _, k := range strings.Split("abcdef", "") {
		key := []byte(prefix + k)
		got, _, getErr := sn.Get(key)
		newest, _, newestErr := s.Newest(key)
		read, _, _, readErr := reader.Get(key)
		values := []string{want[k], string(got.Value), string(newest.Value), string(read), copied[prefix+k]}
		if err := errors.Join(err, getErr, newestErr, readErr); err != nil || slices.Min(values) != slices.Max(values) {
			t.Fatalf("%s: %q, %v", key, values, err)
		}
		if want[k] != "" {
			rows = append(rows, prefix+k+want[k])
		}
	}
	for _, reverse := range []bool{false, true} {
		got := collect(t, sn.Scan(lo, hi, reverse))
		if !slices.EqualFunc(got, rows, func(v Version, row string) bool { return string(v.Key)+string(v.Value) == row }) {
			t.Fatalf("scan %v, want %v", got, rows)
		}
		slices.Reverse(rows)
	}
}
