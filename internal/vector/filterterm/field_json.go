package filterterm

import (
	"encoding/json"

	"github.com/heliosdb/helios/types"
)

// storedField is a Field as the definition of an order stores it.
type storedField struct {
	Column int       `json:"column"`
	JSON   bool      `json:"json,omitempty"`
	Path   []string  `json:"path,omitempty"`
	Cast   types.OID `json:"cast,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f Field) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedField{f.Column, f.json, f.steps(), f.cast})
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Field) UnmarshalJSON(text []byte) error {
	var s storedField
	err := json.Unmarshal(text, &s)
	*f = Field{Column: s.Column, json: s.JSON, cast: s.Cast}
	for _, key := range s.Path {
		*f = f.below(key)
	}
	return err
}
