package builtin

import "github.com/heliosdb/helios/types"

// DomainViolation is the error for a value that a check of a domain refuses; for NULL in one
// that is NOT NULL, if no check is named.
func DomainViolation(schema, domain, check string) *types.Error {
	e := types.Errorf("23502", "domain %s does not allow null values", domain)
	if check != "" {
		e = types.Errorf("23514", "value for domain %s violates check constraint %q", domain, check)
	}
	e.Schema, e.DataType, e.Constraint = schema, domain, check
	return e
}

// DomainValue gives its first argument if a domain allows it: if the second, what the check has
// found, is not false, or without a check if the value is not NULL.
func DomainValue(schema, domain, check string, value types.OID) *Func {
	f := &Func{Name: "helios.domain_value", Kind: 'f', Volatility: 'v', Args: []types.OID{value}, Ret: value}
	if check != "" {
		f.Args = append(f.Args, types.BoolOID)
	}
	f.Eval = func(_ *Context, a []types.Value) (types.Value, error) {
		if check == "" && a[0].IsNull() || check != "" && !a[1].IsNull() && !a[1].AsBool() {
			return types.Null, DomainViolation(schema, domain, check)
		}
		return a[0], nil
	}
	return f
}
