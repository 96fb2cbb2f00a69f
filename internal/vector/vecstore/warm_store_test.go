package vecstore

import (
	"testing"
	"time"
)

func TestStoreWarmingIsDue(t *testing.T) {
	began, written := time.Unix(1, 0), storeWarmLogBytes
	soon, late := began.Add(time.Second), began.Add(storeWarmEvery)
	for name, test := range map[string]struct {
		last, now storeWarming
		due       bool
	}{
		"after a start":             {storeWarming{}, storeWarming{at: began}, true},
		"a primary":                 {storeWarming{at: began}, storeWarming{late, written, false}, false},
		"a standby, soon":           {storeWarming{at: began, standby: true}, storeWarming{soon, written, true}, false},
		"a standby, later":          {storeWarming{at: began, standby: true}, storeWarming{late, written, true}, true},
		"a standby, without writes": {storeWarming{at: began, standby: true}, storeWarming{at: late, standby: true}, false},
		"promoted after few writes": {storeWarming{at: began, standby: true}, storeWarming{soon, written - 1, false}, false},
		"after a promotion":         {storeWarming{at: began, standby: true}, storeWarming{soon, written, false}, true},
	} {
		if due := test.now.isDueAfter(test.last); due != test.due {
			t.Errorf("%s: due is %t", name, due)
		}
	}
}
