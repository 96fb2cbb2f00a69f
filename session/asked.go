package session

import (
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// AskedSetting is how a router tells a shard, ahead of a definition, what its expressions may ask
// of the client's session: JSON of asked. User and search path are settings of their own.
const AskedSetting = "helios.asked"

type asked struct {
	SessionUser   string
	TxnStart, Now time.Time
	Custom        map[string]string // settings that Helios does not declare, as app.tenant
}

// placementSettings place a table that has no placement options.
var placementSettings = []string{placement.DefaultStrategySetting, placement.GroupBySetting}

// Asked is the value of AskedSetting for a statement of the session.
func (i *Info) Asked(b *builtin.Context) string {
	custom := i.values().custom()
	custom["check_function_bodies"] = "off" // the router has checked them
	custom["session_replication_role"], _ = i.Setting("session_replication_role")
	for _, name := range placementSettings {
		custom[name], _ = i.Setting(name)
	}
	text, err := json.Marshal(asked{b.SessionUser, b.TxnStart, b.Now, custom})
	if err != nil {
		panic(err) // a struct of texts and times has a JSON form
	}
	return string(text)
}

// AskClient has a statement's functions answer as the session does that a value of AskedSetting
// tells of.
func AskClient(b *builtin.Context, value string) error {
	var a asked
	if err := json.Unmarshal([]byte(value), &a); err != nil {
		return types.Errorf("22023", "invalid value for parameter %q: %v", AskedSetting, err)
	}
	own := b.Settings
	b.SessionUser = a.SessionUser
	b.SetTime(a.TxnStart, a.Now)
	b.Settings = func(name string) (string, bool) {
		if v, ok := a.Custom[strings.ToLower(name)]; ok {
			return v, true
		}
		return own(name)
	}
	return nil
}

// custom are the settings that nobody declares.
func (v *values) custom() map[string]string {
	out := maps.Clone(v.start)
	maps.Copy(out, v.session)
	maps.Copy(out, v.local)
	maps.DeleteFunc(out, func(name, _ string) bool { return settingByName[name] != nil })
	return out
}

// ReplaySettings returns the settings with which a merge or another region repeats a definition:
// ConstantSettings, and the placement settings of its statement b unless they have their defaults.
func ReplaySettings(info *Info, b *builtin.Context) map[string]string {
	settings := ConstantSettings(info)
	for _, name := range placementSettings {
		if value, _ := b.Settings(name); value != "" && value != settingByName[name].boot {
			settings[name] = value
		}
	}
	return settings
}
