package tsearch

import (
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/types"
)

// Definitions are the configurations and dictionaries that users have created in a database. They are
// stored in its catalog row (docs/format/catalog.md), and are immutable once stored. nil has none.
type Definitions struct {
	Objects []Definition `json:"objects"`

	compiled atomic.Pointer[compiled]
}

// Definition is a configuration or, if it has a Template, a dictionary.
type Definition struct {
	OID     types.OID `json:"oid"`
	Name    string    `json:"name"`
	Schema  types.OID `json:"schema"`
	Owner   types.OID `json:"owner"`
	Comment string    `json:"comment,omitempty"`

	Mappings []Mapping `json:"mappings,omitempty"` // ascending by token type

	Template Template `json:"template,omitempty"`
	Options  []Option `json:"options,omitempty"`
}

// Mapping names the dictionaries of a token type, in the order in which they are tried.
type Mapping struct {
	Token        TokenType   `json:"token"`
	Dictionaries []types.OID `json:"dictionaries"`
}

// RegType returns the type whose values name the object: regconfig or regdictionary.
func (d Definition) RegType() types.OID {
	if d.Template != "" {
		return types.RegdictionaryOID
	}
	return types.RegconfigOID
}

// Kind returns the words for the objects that regconfig or regdictionary names.
func Kind(regType types.OID) string {
	if regType == types.RegdictionaryOID {
		return "text search dictionary"
	}
	return "text search configuration"
}

// Uses reports whether a configuration maps a token type to a dictionary.
func (d Definition) Uses(dictionary types.OID) bool {
	return slices.ContainsFunc(d.Mappings, func(m Mapping) bool { return slices.Contains(m.Dictionaries, dictionary) })
}

// All returns the definitions; read only.
func (s *Definitions) All() []Definition {
	if s == nil {
		return nil
	}
	return s.Objects
}

// ByOID finds a definition.
func (s *Definitions) ByOID(oid types.OID) (Definition, bool) {
	for _, d := range s.All() {
		if d.OID == oid {
			return d, true
		}
	}
	return Definition{}, false
}

// With returns the definitions with d added, or in the place of its former version.
func (s *Definitions) With(d Definition) *Definitions {
	return &Definitions{Objects: append(slices.Clone(s.Without(d.OID).All()), d)}
}

// Without returns the other definitions.
func (s *Definitions) Without(oid types.OID) *Definitions {
	rest := slices.DeleteFunc(slices.Clone(s.All()), func(d Definition) bool { return d.OID == oid })
	if len(rest) == 0 {
		return nil
	}
	return &Definitions{Objects: rest}
}

// compiled holds the usable form of all objects, the built-in ones included.
type compiled struct {
	configs      map[types.OID]*Config
	dictionaries map[types.OID]*Dictionary
}

var builtIn Definitions

func (s *Definitions) compile() (*compiled, error) {
	if s == nil {
		s = &builtIn
	}
	if c := s.compiled.Load(); c != nil {
		return c, nil
	}
	c := &compiled{map[types.OID]*Config{}, map[types.OID]*Dictionary{}}
	for _, config := range Configs() {
		c.configs[config.OID] = config
	}
	for _, d := range Dictionaries() {
		c.dictionaries[d.OID] = d
	}
	for _, d := range s.Objects {
		if d.Template == "" {
			continue
		}
		var err error
		if c.dictionaries[d.OID], err = NewDictionary(types.TSObject{OID: d.OID, Name: d.Name}, d.Template, d.Options); err != nil {
			return nil, err
		}
	}
	for _, d := range s.Objects {
		if d.Template != "" {
			continue
		}
		config := &Config{TSObject: types.TSObject{OID: d.OID, Name: d.Name}}
		for _, m := range d.Mappings {
			for _, oid := range m.Dictionaries {
				if c.dictionaries[oid] == nil || int(m.Token) >= len(config.mapping) {
					return nil, types.Errorf("XX001", "text search configuration %q has an invalid mapping", d.Name)
				}
				config.mapping[m.Token] = append(config.mapping[m.Token], c.dictionaries[oid])
			}
		}
		c.configs[d.OID] = config
	}
	s.compiled.Store(c)
	return c, nil
}

// Config returns the built-in or defined configuration with an OID.
func (s *Definitions) Config(oid types.OID) (*Config, error) {
	c, err := s.compile()
	if err != nil {
		return nil, err
	}
	if c.configs[oid] == nil {
		return nil, types.Errorf("42704", "text search configuration with OID %d does not exist", oid)
	}
	return c.configs[oid], nil
}

// Dictionary returns the built-in or defined dictionary with an OID.
func (s *Definitions) Dictionary(oid types.OID) (*Dictionary, error) {
	c, err := s.compile()
	if err != nil {
		return nil, err
	}
	if c.dictionaries[oid] == nil {
		return nil, types.Errorf("42704", "text search dictionary with OID %d does not exist", oid)
	}
	return c.dictionaries[oid], nil
}

// Mappings returns the configuration's mappings as a definition stores them.
func (c *Config) Mappings() (out []Mapping) {
	for t, list := range c.mapping {
		m := Mapping{Token: TokenType(t)}
		for _, d := range list {
			m.Dictionaries = append(m.Dictionaries, d.OID)
		}
		if len(list) > 0 {
			out = append(out, m)
		}
	}
	return out
}
