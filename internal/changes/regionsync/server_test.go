package regionsync

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

func TestSnapshotHasAccessOnRequest(t *testing.T) {
	part := snapshotPart{Header: &snapshotHeader{Access: &schemacopy.Access{}}}
	for want, sender := range map[bool]http.Header{false: {}, true: {accessHeader: {"1"}}} {
		text, err := json.Marshal(part.readableBy(sender))
		if err != nil || strings.Contains(string(text), `"access"`) != want {
			t.Errorf("for %v: got %s, %v", sender, text, err)
		}
	}
}
