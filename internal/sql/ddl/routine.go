package ddl

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

// applyRoutine applies a statement about a routine, a trigger, a policy or a composite type.
func (a *applier) applyRoutine(stmt sql.RoutineStatement) error {
	switch s := stmt.(type) {
	case *sql.CreateRoutine:
		return a.createRoutine(s)
	case *sql.AlterRoutine:
		return a.alterRoutine(s)
	case *sql.DropRoutine:
		return a.dropRoutines(s)
	case *sql.CommentRoutine:
		f, err := a.ownRoutine(s.Kind, s.Routine)
		if err == nil {
			f.Comment = s.Text
			a.edit.PutFunction(f)
		}
		return err
	case *sql.CreateComposite:
		return a.createComposite(s)
	case *sql.Define:
		switch s.Kind {
		case "aggregate":
			return aggregateDefiner{a}.create(s)
		case "collation":
			return collationDefiner{a}.create(s)
		case "range":
			return rangeDefiner{a}.create(s)
		}
	case *sql.Policy:
		return policies{a}.apply(s)
	case *sql.CreateTrigger:
		return a.createTrigger(s)
	case *sql.DropTrigger:
		return a.dropTrigger(s)
	case *sql.RenameTrigger:
		return a.renameTrigger(s)
	case *sql.CommentTrigger:
		return a.changeTrigger(s.Table, s.Name, func(_ *catalog.Relation, t *catalog.Trigger) error {
			t.Comment = s.Text
			return nil
		})
	}
	return notYet(stmt.Tag(), "There is no such definition.")
}

func errDefinition(format string, args ...any) *types.Error {
	return types.Errorf("42P13", format, args...)
}

func (a *applier) createRoutine(s *sql.CreateRoutine) error {
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, s.Name)
	if len(s.Name) > 1 && s.Name[len(s.Name)-2] == catalog.TempSchema {
		return notYet("a temporary "+s.Kind, "Create it in an ordinary schema and drop it afterwards, or use DO.")
	}
	if err != nil {
		return err
	}
	f := &catalog.Function{
		Schema: schema, Name: types.TruncateName(name), Owner: a.user.OID, ACL: a.newACL(catalog.FunctionObject, schema),
		Procedure: s.Kind == "procedure", Volatility: 'v', Parallel: 'u', Cost: 100,
	}
	if err := cmp.Or(a.mayCreateIn(schema, name), setBody(f, s), a.setParameters(f, s.Params)); err != nil {
		return err
	}
	if err := cmp.Or(a.setResult(f, s.Returns), a.setOptions(f, s.Options), checkPseudoTypes(f)); err != nil {
		return err
	}
	if err := a.storeRoutine(f, s.Replace); err != nil { // first, because the body may call the function
		return err
	}
	return a.examineBody(f)
}

// storeRoutine adds a routine or, with replace, puts it in the place of the one with its signature.
func (a *applier) storeRoutine(f *catalog.Function, replace bool) error {
	if old := sameSignature(a.cat(), f); old == nil {
		f.OID = a.edit.NextOID()
		if err := (pinner{applier: a}).admit(f); err != nil {
			return err
		}
	} else if !replace {
		return types.Errorf("42723", "function %q already exists with same argument types", f.Name)
	} else if err := a.mayReplace(old, f); err != nil {
		return err
	} else {
		f.OID, f.Database, f.Owner, f.ACL, f.Comment = old.OID, old.Database, old.Owner, old.ACL, old.Comment
		if !slices.Equal(old.Params, f.Params) { // with a new default it fits more calls
			if err := (pinner{applier: a}).admit(f); err != nil {
				return err
			}
		}
	}
	a.edit.PutFunction(f)
	return nil
}

// setBody sets the language and the source.
func setBody(f *catalog.Function, s *sql.CreateRoutine) error {
	standard := s.Return != nil || s.Atomic
	if f.Language = s.Options.Language; f.Language == "" && standard {
		f.Language = "sql"
	}
	switch {
	case f.Language == "":
		return errDefinition("no language specified")
	case f.Language == "c", f.Language == "internal":
		return notYet("LANGUAGE "+f.Language, "Write the function in sql or plpgsql.")
	case f.Language != "sql" && f.Language != "plpgsql":
		return types.Errorf("42704", "language %q does not exist", f.Language).WithHint("The languages are sql and plpgsql.")
	case standard && s.Options.Body != nil:
		return errDefinition("duplicate function body specified")
	case standard && f.Language != "sql":
		return errDefinition("inline SQL function body only valid for language SQL")
	case s.Return != nil:
		f.Standard, f.Source = "return", "SELECT "+sql.PrintExpr(s.Return)
	case s.Atomic:
		f.Standard, f.Source = "atomic", printStatements(s.Statements)
	case s.Options.Body == nil:
		return errDefinition("no function body specified")
	default:
		f.Source = *s.Options.Body
	}
	return nil
}

func printStatements(list []sql.Statement) string {
	texts := make([]string, len(list))
	for i, s := range list {
		texts[i] = sql.Print(s)
	}
	return strings.Join(texts, ";\n ")
}

var parameterModes = map[string]byte{
	"in": catalog.ModeIn, "out": catalog.ModeOut, "inout": catalog.ModeInOut, "variadic": catalog.ModeVariadic, "table": catalog.ModeTable,
}

// declaredType resolves the type of a parameter or a result, which keeps no modifier.
func (a *applier) declaredType(p sql.Parameter) (catalog.TypeRef, error) {
	t, err := binder.ResolveDeclared(p.Type, p.OfColumn, a.cat(), a.env.SearchPath)
	if t.Domain == 0 {
		t.Type.Mod = -1
	}
	return t, err
}

func (a *applier) setParameters(f *catalog.Function, list []sql.Parameter) error {
	const parametersMax = 100
	for _, written := range list {
		t, err := a.declaredType(written)
		if err != nil {
			return err
		}
		p := catalog.Parameter{Name: types.TruncateName(written.Name), Mode: parameterModes[written.Mode], TypeRef: t}
		if err := checkParameter(f, p, written); err != nil {
			return err
		}
		if written.Default != nil {
			want := t.Type
			if builtin.IsPolymorphic(want.OID) {
				want = types.Type{}
			}
			if p.Default, _, err = a.expression(written.Default, nil, want, "DEFAULT expression"); err != nil {
				return err
			}
		}
		f.Params = append(f.Params, p)
	}
	if len(f.Inputs()) > parametersMax {
		return types.Errorf("54023", "functions cannot have more than %d arguments", parametersMax)
	}
	return nil
}

// checkParameter checks a parameter against those before it.
func checkParameter(f *catalog.Function, p catalog.Parameter, written sql.Parameter) error {
	passed := p.Input() || f.Procedure
	for _, before := range f.Params {
		switch {
		case p.Name != "" && p.Name == before.Name && (p.Input() && before.Input() || p.Output() && before.Output()):
			return errDefinition("parameter name %q used more than once", p.Name)
		case passed && before.Mode == catalog.ModeVariadic:
			return errDefinition("VARIADIC parameter must be the last input parameter")
		case passed && before.Default != "" && written.Default == nil:
			return errDefinition("input parameters after one with a default value must also have defaults")
		}
	}
	switch oid := p.Type.OID; {
	case written.Type.SetOf:
		return errDefinition("functions cannot accept set arguments")
	case written.Default != nil && !p.Input():
		return errDefinition("only input parameters can have default values")
	case p.Mode == catalog.ModeVariadic && !types.IsArray(oid) && oid != types.AnyArrayOID && oid != types.AnyCompatibleArrayOID:
		return errDefinition("VARIADIC parameter must be an array")
	}
	return nil
}

// setResult sets the result, which output parameters determine if there are any.
func (a *applier) setResult(f *catalog.Function, returns *sql.Parameter) (err error) {
	outputs := f.Outputs()
	switch {
	case len(outputs) == 1 && !f.Procedure:
		f.Result = outputs[0].TypeRef
	case len(outputs) > 0:
		f.Result.Type = types.T(types.RecordOID)
	case f.Procedure:
		f.Result.Type = types.T(types.VoidOID)
	case returns == nil:
		return errDefinition("function result type must be specified")
	}
	f.SetOf = len(outputs) > 0 && outputs[len(outputs)-1].Mode == catalog.ModeTable
	if f.SetOf && outputs[0].Mode != catalog.ModeTable {
		return types.Errorf("42601", "OUT and INOUT arguments aren't allowed in TABLE functions")
	}
	if returns != nil {
		declared, err := a.declaredType(*returns)
		if err != nil {
			return err
		}
		if len(outputs) > 0 && declared != f.Result {
			return errDefinition("function result type must be %s because of OUT parameters", a.cat().TypeText(f.Result, a.env.SearchPath))
		}
		f.Result, f.SetOf = declared, returns.Type.SetOf
	}
	if f.SetOf {
		f.Rows = 1000
	}
	return nil
}

// checkPseudoTypes refuses the pseudo-types that a routine cannot take or return.
func checkPseudoTypes(f *catalog.Function) error {
	polymorphic := func(t catalog.TypeRef) bool { return builtin.IsPolymorphic(t.Type.OID) }
	refused := func(t catalog.TypeRef) bool {
		info := types.Lookup(t.Type.OID)
		return info != nil && info.Kind == 'p' && !polymorphic(t) && t.Type.OID != types.RecordOID && info.Elem != types.RecordOID
	}
	for _, p := range f.Params {
		if refused(p.TypeRef) {
			return errDefinition("functions cannot have arguments of type %s", p.Type.OID.Name())
		}
	}
	switch result := f.Result.Type.OID; {
	case result == types.TriggerOID && f.Language == "sql", result != types.TriggerOID && result != types.VoidOID && refused(f.Result):
		return errDefinition("%s functions cannot return type %s", strings.ToUpper(f.Language), result.Name())
	case result == types.TriggerOID && len(f.Params) > 0:
		return errDefinition("trigger functions cannot have declared arguments").
			WithHint("The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.")
	case f.Uses(polymorphic) && !slices.ContainsFunc(f.Inputs(), func(p catalog.Parameter) bool { return polymorphic(p.TypeRef) }):
		return errDefinition("cannot determine result data type").WithDetail("A polymorphic result requires at least one polymorphic input.")
	}
	return nil
}

// setOptions applies the options that CREATE and ALTER share.
func (a *applier) setOptions(f *catalog.Function, o sql.RoutineOptions) error {
	if f.Procedure && (o.Volatility+o.Parallel+o.Cost+o.Rows != "" || o.Strict != nil || o.Leakproof != nil) {
		return errDefinition("invalid attribute in procedure definition")
	}
	if o.Volatility != "" {
		f.Volatility = o.Volatility[0]
	}
	if o.Parallel != "" {
		if !slices.Contains([]string{"safe", "restricted", "unsafe"}, o.Parallel) {
			return types.Errorf("42601", "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE")
		}
		f.Parallel = o.Parallel[0]
	}
	f.Strict, f.Definer, f.Leakproof = *cmp.Or(o.Strict, &f.Strict), *cmp.Or(o.Definer, &f.Definer), *cmp.Or(o.Leakproof, &f.Leakproof)
	switch {
	case o.Leakproof != nil && *o.Leakproof && !a.user.Superuser:
		return types.Errorf("42501", "only superuser can define a leakproof function")
	case o.Rows != "" && !f.SetOf:
		return types.Errorf("22023", "ROWS is not applicable when function does not return a set")
	}
	for _, s := range o.Settings {
		if err := setRoutineSetting(f, s); err != nil {
			return err
		}
	}
	return cmp.Or(setEstimate(&f.Cost, "COST", o.Cost), setEstimate(&f.Rows, "ROWS", o.Rows))
}

func setEstimate(field *float64, option, text string) (err error) {
	if text == "" {
		return nil
	}
	if *field, err = strconv.ParseFloat(text, 32); err != nil || *field <= 0 {
		return types.Errorf("22023", "%s must be positive", option)
	}
	return nil
}

func setRoutineSetting(f *catalog.Function, s *sql.Set) error {
	f.Settings = slices.DeleteFunc(slices.Clone(f.Settings), func(old catalog.Setting) bool {
		return s.Name == "all" || strings.EqualFold(old.Name, s.Name)
	})
	var words []string
	for _, v := range s.Values {
		literal, ok := v.(*sql.Literal)
		switch {
		case !ok:
			return types.Errorf("22023", "SET requires a constant value")
		case strings.EqualFold(s.Name, "search_path"):
			words = append(words, sql.QuoteIdent(literal.Text))
		default:
			words = append(words, literal.Text)
		}
	}
	if words != nil {
		f.Settings = append(f.Settings, catalog.Setting{Name: s.Name, Value: strings.Join(words, ", ")})
	}
	return nil
}

func sameType(a, b catalog.Parameter) bool { return a.TypeRef == b.TypeRef }

// sameSignature returns another routine with the name and the input types of f, or nil.
func sameSignature(cat *catalog.Catalog, f *catalog.Function) *catalog.Function {
	for _, other := range cat.Overloads(nil, sql.Name{f.Schema, f.Name}) {
		if other.OID != f.OID && slices.EqualFunc(other.Inputs(), f.Inputs(), sameType) {
			return other
		}
	}
	return nil
}

// mayReplace refuses the changes of CREATE OR REPLACE that would break existing calls.
func (a *applier) mayReplace(old, f *catalog.Function) error {
	if err := a.owns(old.Owner, old.Kind(), old.Name); err != nil {
		return err
	}
	refuse := func(format string, args ...any) error {
		return errDefinition(format, args...).WithHint("Use DROP %s %s first.", strings.ToUpper(old.Kind()), a.cat().Signature(old, a.env.SearchPath))
	}
	sameOutput := func(a, b catalog.Parameter) bool { return sameType(a, b) && a.Name == b.Name }
	switch {
	case old.Kind() != f.Kind():
		return types.Errorf("42809", "cannot change routine kind").WithDetail("%q is a %s.", old.Name, old.Kind())
	case old.Result != f.Result, old.SetOf != f.SetOf,
		f.Result.Type.OID == types.RecordOID && !slices.EqualFunc(old.Outputs(), f.Outputs(), sameOutput):
		return refuse("cannot change return type of existing function")
	}
	inputs := f.Inputs()
	for i, p := range old.Inputs() {
		switch {
		case p.Name != "" && p.Name != inputs[i].Name:
			return refuse("cannot change name of input parameter %q", p.Name)
		case p.Default != "" && inputs[i].Default == "":
			return refuse("cannot remove parameter defaults from existing function")
		}
	}
	return nil
}

// isOfKind reports whether a statement about a kind of routines may name f. FUNCTION includes aggregates.
func isOfKind(f *catalog.Function, kind string) bool {
	return kind == "routine" || kind == f.Kind() || kind == "function" && f.Aggregate != nil
}

// findRoutine finds the routine that a signature names: 42883 if there is none.
func (a *applier) findRoutine(kind string, s sql.Signature) (*catalog.Function, error) {
	if err := a.cat().MayLookIn(a.user.OID, s.Name); err != nil {
		return nil, err
	}
	var inputs []catalog.Parameter
	var names []string
	for _, written := range s.Params {
		t, err := a.declaredType(written)
		if err != nil {
			return nil, err
		}
		if written.Mode != "out" {
			inputs, names = append(inputs, catalog.Parameter{TypeRef: t}), append(names, a.cat().TypeText(t, a.env.SearchPath))
		}
	}
	found := slices.DeleteFunc(a.cat().Overloads(a.env.SearchPath, s.Name), func(f *catalog.Function) bool {
		if !s.Listed {
			return !isOfKind(f, kind)
		}
		return !slices.EqualFunc(f.Inputs(), inputs, sameType) && !slices.EqualFunc(f.Passed(), inputs, sameType)
	})
	name := strings.Join(s.Name, ".")
	listed := name + "(" + strings.Join(names, ", ") + ")"
	switch {
	case len(found) == 0 && s.Listed:
		return nil, types.Errorf("42883", "%s %s does not exist", kind, listed)
	case len(found) == 0:
		return nil, types.Errorf("42883", "could not find a %s named %q", kind, name)
	case slices.ContainsFunc(found, func(f *catalog.Function) bool {
		return !s.Listed && !slices.EqualFunc(f.Inputs(), found[0].Inputs(), sameType)
	}):
		return nil, types.Errorf("42725", "%s name %q is not unique", kind, name).
			WithHint("Specify the argument list to select the %s unambiguously.", kind)
	case !isOfKind(found[0], kind):
		return nil, types.Errorf("42809", "%s is not a %s", listed, kind)
	}
	return found[0], nil
}

// ownRoutine returns a copy, to be changed, of a routine that the user owns.
func (a *applier) ownRoutine(kind string, s sql.Signature) (*catalog.Function, error) {
	f, err := a.findRoutine(kind, s)
	if err != nil {
		return nil, err
	}
	next := *f
	return &next, a.owns(f.Owner, f.Kind(), f.Name)
}

func (a *applier) alterRoutine(s *sql.AlterRoutine) error {
	f, err := a.ownRoutine(s.Kind, s.Routine)
	if err != nil {
		return err
	}
	switch {
	case s.Owner != "":
		owner, err := a.newOwner(s.Owner)
		if err != nil {
			return err
		}
		if schema, _ := a.cat().Schema(f.Schema); owner != f.Owner && !a.user.Superuser && !a.cat().May(owner, schema.Access(), "C") {
			return types.Errorf("42501", "permission denied for schema %s", f.Schema)
		}
		f.ACL, f.Owner = catalog.Reowned(f.ACL, f.Owner, owner), owner
	case s.NewName != "", s.Schema != "":
		return a.moveRoutine(f, cmp.Or(s.Schema, f.Schema), cmp.Or(types.TruncateName(s.NewName), f.Name))
	case f.Aggregate != nil:
		return types.Errorf("42809", "%q is an aggregate function", f.Name)
	default:
		err = a.setOptions(f, s.Options)
	}
	a.edit.PutFunction(f)
	return err
}

// grantRoutines is GRANT and REVOKE on routines, or with inSchemas on all of a kind in some schemas.
func (a *applier) grantRoutines(s *sql.Grant, kind string, inSchemas bool) error {
	letters, err := grantLetters(s, catalog.FunctionObject)
	if err != nil {
		return err
	}
	var list []*catalog.Function
	for _, signature := range s.Routines {
		f, err := a.findRoutine(kind, signature)
		if types.CodeOf(err) == "42883" && namesBuiltin(a, signature) {
			return notYet("changing the privileges of a built-in function", "Every role may call it, unless it is only for superusers.")
		}
		if err != nil {
			return err
		}
		list = append(list, f)
	}
	for i := 0; inSchemas && i < len(s.Objects); i++ {
		schema := s.Objects[i][0]
		if _, ok := a.cat().Schema(schema); !ok {
			return types.Errorf("3F000", "schema %q does not exist", schema)
		}
		list = append(list, slices.DeleteFunc(a.cat().Functions(), func(f *catalog.Function) bool {
			return f.Schema != schema || !isOfKind(f, kind)
		})...)
	}
	for _, f := range list {
		next := *f
		if next.ACL, err = a.granted(s, grantOn{f.Access(), letters, f.Kind(), f.Name, ""}); err != nil {
			return err
		}
		a.edit.PutFunction(&next)
	}
	return nil
}

// namesBuiltin reports whether a signature is that of a function of PostgreSQL itself or of an extension.
func namesBuiltin(a *applier, s sql.Signature) bool {
	var inputs []types.OID
	for _, written := range s.Params {
		if t, err := a.declaredType(written); err == nil && written.Mode != "out" {
			inputs = append(inputs, t.Type.OID)
		}
	}
	return slices.ContainsFunc(builtin.FuncsByName(s.Name[len(s.Name)-1]), func(f *builtin.Func) bool {
		visible := len(s.Name) == 1 || s.Name[len(s.Name)-2] == "pg_catalog" || extension.Of(f.OID) != ""
		return f.Supported() && visible && (!s.Listed || slices.Equal(f.Args, inputs))
	})
}

// changeRoutines applies change to a copy of each routine that has a mention, and keeps those that
// it reports as changed.
func changeRoutines(edit *catalog.Edit, m catalog.Mention, change func(*catalog.Function) bool) {
	for _, f := range edit.Catalog().FunctionsMentioning(m) {
		if next := *f; change(&next) {
			edit.PutFunction(&next)
		}
	}
}
