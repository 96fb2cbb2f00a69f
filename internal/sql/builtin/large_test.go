package builtin

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/types"
)

// A trial bounds one call. Times are processor time.
type trial struct {
	bytes  int           // of each argument, as far as its type allows
	cancel time.Duration // when the call's context ends
}

// A call must have returned after promptCall in the benchmark. The test only detects a call that hangs.
const promptCall, hangingCall = 2 * time.Second, 20 * time.Second

// Every function gets many combinations of arguments in the first trial. The one that allocates most and
// the slowest go on to the second, if they could fail there.
var (
	firstTrial  = trial{16 << 10, 5 * time.Millisecond}
	secondTrial = trial{2 << 20, 100 * time.Millisecond}
)

const (
	// heapMax caps the memory of any call, and has room to build the largest value.
	heapMax = 384 << 20
	// workingMax caps it in the second trial, besides what the result needs. shareMax stands for the
	// statements' share, in proportion to the arguments.
	workingMax, shareMax = 96 << 20, 32 << 20
)

const (
	largeParts       = 24
	smallestBytes    = 16
	combinationsMax  = 16
	largeFromSetting = "HELIOS_LARGE_FROM"
	largeTimeSetting = "HELIOS_LARGE_TIME"
)

// TestLargeArguments calls every function, operator, aggregate and cast with large arguments. Each must
// return after its context has ended, within a cap on memory; errors are fine. A call cannot be
// stopped from outside, so a child process makes them, and the next one resumes after a failure.
// The executor implements window functions and ranks: see its TestLargeWindowArguments.
func TestLargeArguments(t *testing.T) {
	from, err := strconv.Atoi(os.Getenv(largeFromSetting))
	if err != nil {
		t.Log("sample", sample.Number(t))
		callInChildren(t, hangingCall)
		return
	}
	timeout, err := time.ParseDuration(os.Getenv(largeTimeSetting))
	if err != nil {
		t.Fatal(err)
	}
	subjects, w := largeSubjects(), newWatchdog(timeout)
	for i := from; i < len(subjects); i++ {
		if sample.Has(t, i, largeParts) {
			fmt.Println("subject", i, subjects[i])
			subjects[i].try(w)
		}
	}
}

// BenchmarkLargeArguments also requires that each call returns soon after its context has ended. HELIOS_LONG=1 selects all functions.
func BenchmarkLargeArguments(b *testing.B) {
	for b.Loop() {
		callInChildren(b, promptCall)
	}
}

// callInChildren reports each subject whose call exceeds the timeout or the caps on memory.
func callInChildren(t testing.TB, timeout time.Duration) {
	subjects := largeSubjects()
	for from := 0; ; from++ {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestLargeArguments$")
		child.Env = append(os.Environ(), fmt.Sprint(largeFromSetting, "=", from), fmt.Sprint(largeTimeSetting, "=", timeout), "GOMAXPROCS=2")
		out, err := child.CombinedOutput()
		if err == nil {
			return
		}
		last := string(out[max(strings.LastIndex(string(out), "subject "), 0):])
		if _, scanErr := fmt.Sscanf(last, "subject %d", &from); scanErr != nil {
			t.Fatalf("%v: %s", err, out)
		}
		_, report, _ := strings.Cut(last, "\n")
		t.Errorf("%s: %.1000s", subjects[from], report)
	}
}

// subject is something to call, for one list of argument types.
type subject struct {
	name string
	args []types.OID
	call func(ctx *Context, args []types.Value) (types.Value, error)
}

func (s subject) String() string {
	var names []string
	for _, oid := range s.args {
		names = append(names, types.Lookup(oid).Name)
	}
	return s.name + "(" + strings.Join(names, ",") + ")"
}

func largeSubjects() (all []subject) {
	for _, fn := range Funcs() { // among them are those of all operators
		if fn.Supported() && fn.Kind != 'w' && len(fn.Args) > 0 {
			for _, args := range instancesOf(fn) {
				all = append(all, subject{fn.Name, args, callerOf(fn, args)})
			}
		}
	}
	cast := func(from, to types.OID) {
		all = append(all, subject{"cast to " + types.Lookup(to).Name, []types.OID{from}, func(ctx *Context, a []types.Value) (types.Value, error) {
			return ctx.Convert(a[0], types.T(from), types.T(to), true)
		}})
	}
	for _, c := range Casts() {
		if c.Eval != nil && hasValues(c.From) && types.Lookup(c.To) != nil {
			cast(c.From, c.To)
		}
	}
	for _, info := range types.Builtins() {
		if info.Len < 0 && hasValues(info.OID) && (info.Elem == 0 || info.Elem == types.TextOID || info.Elem == types.Int4OID) {
			cast(info.OID, types.TextOID)
			cast(types.TextOID, info.OID)
		}
	}
	return all
}

// hasValues is false for the types that only a catalog or the server can supply.
func hasValues(oid types.OID) bool {
	info := types.Lookup(oid)
	return info != nil && (info.Kind != 'p' || oid == types.RecordOID || info.Name == "cstring") && info.Category != 'Z' || oid == types.CharOID
}

// instancesOf gives the polymorphic parameters of a function concrete types.
func instancesOf(fn *Func) (lists [][]types.OID) {
	named := func(name string) types.OID { return types.LookupName(name).OID }
	elements := []types.OID{types.TextOID, types.Int4OID}
	if slices.ContainsFunc(fn.Args, func(oid types.OID) bool {
		name := types.Lookup(oid).Name
		return strings.HasPrefix(name, "any") && strings.HasSuffix(name, "range")
	}) {
		elements = []types.OID{types.NumericOID}
	}
	for _, element := range elements {
		args := slices.Clone(fn.Args)
		for i, oid := range args {
			switch name := types.Lookup(oid).Name; {
			case !strings.HasPrefix(name, "any") || name == "anyenum":
			case strings.HasSuffix(name, "multirange"):
				args[i] = named("nummultirange")
			case strings.HasSuffix(name, "range"):
				args[i] = named("numrange")
			case strings.HasSuffix(name, "array") && !strings.HasSuffix(name, "nonarray"), fn.Variadic && i == len(args)-1:
				args[i] = types.ArrayOf(element)
			default:
				args[i] = element
			}
		}
		if !slices.ContainsFunc(args, func(oid types.OID) bool { return !hasValues(oid) }) && (lists == nil || !slices.Equal(args, lists[0])) {
			lists = append(lists, args)
		}
	}
	return lists
}

// callerOf calls a function as the executor does, which checks the context between rows.
func callerOf(fn *Func, oids []types.OID) func(*Context, []types.Value) (types.Value, error) {
	return func(ctx *Context, args []types.Value) (types.Value, error) {
		switch {
		case fn.Kind == 'a':
			var list []types.Type
			for _, oid := range oids {
				list = append(list, types.T(oid))
			}
			aggregate := AggregateOf(fn.OID)
			if aggregate.Hypothetical { // the executor compares its arguments
				return types.Null, nil
			}
			state := aggregate.New(list)
			for range 2 {
				if err := state.Add(ctx, args); err != nil {
					return types.Null, err
				}
			}
			return state.Result(ctx)
		case fn.typed != nil:
			return fn.typed(oids, fn.Variadic)(ctx, args)
		case !fn.SRF:
			return fn.Eval(ctx, args)
		}
		rows, err := fn.EvalSet(ctx, args)
		if err != nil {
			return types.Null, err
		}
		n := 0
		for _, err = range rows {
			if n++; err != nil || n > 1000 || ctx.check() != nil {
				break
			}
		}
		return types.Null, err
	}
}

func (s subject) try(w *watchdog) {
	shapes, total := make([][]shape, len(s.args)), 1
	for i, oid := range s.args {
		shapes[i] = shapesOf(oid)
		total = min(total*len(shapes[i]), 1<<40)
	}
	if strings.HasPrefix(s.name, "cast to ") && s.args[0] == types.TextOID {
		shapes[0] = slices.Concat(shapes[0], literals, []shape{{"[", "1e99999,", "1]"}}) // it reads the text of any type
		total = len(shapes[0])
	}
	var largest, slowest outcome
	tries := min(total, combinationsMax)
	if len(s.args) == 1 {
		tries = total
	}
	for n := range tries {
		chosen, rest := make([]shape, len(shapes)), n*1_000_003%total // a prime stride visits different combinations
		for i, list := range shapes {
			chosen[i], rest = list[rest%len(list)], rest/len(list)
		}
		o := w.run(s, chosen, firstTrial)
		if o.input >= firstTrial.bytes/2 && o.allocated > largest.allocated {
			largest = o
		}
		if o.input >= firstTrial.bytes/2 && o.took > slowest.took {
			slowest = o
		}
	}
	scale := secondTrial.bytes / firstTrial.bytes
	if largest.allocated*uint64(scale) > workingMax {
		w.run(s, largest.shapes, secondTrial)
	} else {
		largest.shapes = nil
	}
	if slowest.took*time.Duration(scale) > promptCall/4 && !slices.Equal(slowest.shapes, largest.shapes) {
		w.run(s, slowest.shapes, secondTrial)
	}
}

// outcome is what a call has cost.
type outcome struct {
	shapes    []shape
	input     int // bytes of the largest argument
	allocated uint64
	took      time.Duration
}

// watchdog ends the process when a call exceeds its trial.
type watchdog struct {
	sync.Mutex
	timeout time.Duration // of each call
	check   func()
	values  map[valueKey]sized
}

type valueKey struct {
	oid   types.OID
	shape shape
	bytes int
}

type sized struct {
	value types.Value
	bytes int
}

func newWatchdog(timeout time.Duration) *watchdog {
	w := &watchdog{timeout: timeout, values: map[valueKey]sized{}}
	go func() {
		for range time.Tick(5 * time.Millisecond) {
			w.Lock()
			if w.check != nil {
				w.check()
			}
			w.Unlock()
		}
	}()
	return w
}

func (w *watchdog) set(check func()) {
	w.Lock()
	defer w.Unlock()
	w.check = check
}

func (w *watchdog) run(s subject, shapes []shape, limits trial) outcome {
	args, input := make([]types.Value, len(shapes)), 0
	for i, oid := range s.args {
		key := valueKey{oid, shapes[i], limits.bytes}
		v, ok := w.values[key]
		if !ok {
			v = shapes[i].largest(oid, limits.bytes)
		}
		if limits == firstTrial || !types.IsArray(oid) { // large arrays would slow every collection
			w.values[key] = v
		}
		args[i], input = v.value, max(input, v.bytes)
	}
	if limits != firstTrial {
		runtime.GC()
	}
	const heap, allocations = "/memory/classes/heap/objects:bytes", "/gc/heap/allocs:bytes"
	ctx, cancel := context.WithTimeout(context.Background(), 10*limits.cancel) // for a call that sleeps
	defer cancel()
	start, base, before := processorTime(), metric(heap), metric(allocations)
	debug.SetMemoryLimit(int64(base + workingMax*2/3)) // as in a server, garbage does not count
	defer debug.SetMemoryLimit(math.MaxInt64)
	var peak uint64
	fail := func() {
		fmt.Printf("%v and %d MiB for %d bytes of %q\n", (processorTime() - start).Round(time.Millisecond), peak>>20, limits.bytes, shapes)
		os.Exit(1)
	}
	w.set(func() {
		took := processorTime() - start
		if peak = max(peak+base, metric(heap)) - base; took > w.timeout || peak > heapMax {
			fail()
		}
		if took > limits.cancel {
			cancel()
		}
	})
	result, err := s.call(&Context{Ctx: ctx, Reserve: reserve}, args) // most combinations are invalid
	w.set(nil)
	if limits == secondTrial && types.CodeOf(err) != "54000" && peak > workingMax+4*uint64(types.Footprint(result)) {
		fail()
	}
	return outcome{shapes, input, metric(allocations) - before, processorTime() - start}
}

func reserve(bytes int64) error {
	if bytes > shareMax {
		return types.Errorf("53200", "out of memory")
	}
	return nil
}

func metric(name string) uint64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid
	return time.Duration(usage.Utime.Nano())
}

// shape is the text of a value: its middle is repeated, with a counter in place of #.
type shape struct{ head, middle, tail string }

func (s shape) text(bytes int) string {
	if !strings.Contains(s.middle, "#") {
		return s.head + strings.Repeat(s.middle, bytes/max(len(s.middle), 1)) + s.tail
	}
	text, parts := []byte(s.head), strings.Split(s.middle, "#")
	for i := 1; len(text) < bytes; i++ {
		for _, part := range parts[:len(parts)-1] {
			text = strconv.AppendInt(append(text, part...), int64(i), 10)
		}
		text = append(text, parts[len(parts)-1]...)
	}
	return string(text) + s.tail
}

// largest returns the value of a type that has the shape and comes closest to a size, or NULL.
func (s shape) largest(oid types.OID, bytes int) sized {
	if oid == types.RecordOID {
		return sized{types.RecordOf([]types.Value{types.Text(s.text(bytes))}, []types.Type{types.T(types.TextOID)}), bytes}
	}
	if oid == types.JSONBOID && bytes == secondTrial.bytes && (s.head == "[" || s.head == "{") { // parsing it would take most of the test's time
		return sized{types.JSONB(strings.NewReplacer(",", ", ", ":", ": ").Replace(s.text(bytes))), bytes}
	}
	for ; ; bytes = max(bytes/3, smallestBytes) {
		text := s.text(bytes)
		if v, err := types.ParseText(types.T(oid), text, nil); err == nil {
			return sized{v, len(text)}
		} else if bytes == smallestBytes {
			return sized{}
		}
	}
}

// texts are values of text, and patterns and formats for them.
var texts = []shape{
	{"", "a", ""},
	{"", "a", "b"},
	{"", "w# ", ""},
	{"", "a ", ""},
	{"", "\uFDFA", ""},
	{"a", "\u0301\u0323", ""},
	{"", "9", ""},
	{"", "%a", "b"},
	{"", "(a*)*", "b"},
	{"", `\&`, ""},
	{"", "%1$s", ""},
	{"", "Month", ""},
	{"a", "", ""},
	{"", "", ""},
	{"1:de", "", ""},
}

// literals are offered to all other types. A new type needs one that it accepts.
var literals = []shape{
	{"1", "", ""},
	{"-1", "", ""},
	{"32767", "", ""},
	{"60000000", "", ""},
	{"2147483647", "", ""},
	{"-2147483648", "", ""},
	{"9223372036854775807", "", ""},
	{"", "9", ""},
	{"0.", "0", "1"},
	{"", "10", ""},
	{"1e308", "", ""},
	{"2000-01-01 00:00", "", ""},
	{"294276-01-01", "", ""},
	{"1 microsecond", "", ""},
	{"178000000 years", "", ""},
	{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "", ""},
	{"10.0.0.0/8", "", ""},
	{"08:00:2b:01:02:03", "", ""},
	{"0/1", "", ""},
	{"(1,2)", "", ""},
	{"(1,2),(3,4)", "", ""},
	{"<(1,2),3>", "", ""},
	{"{1,2,3}", "", ""},
	{"1:2:", "", ""},
	{"=r/helios", "", ""},
	{"english", "", ""},
	{"[2000-01-01,2001-01-01)", "", ""},
	{"{[2000-01-01,2001-01-01)}", "", ""},
	{"[1,", "9", ")"},
	{"{", "[#0,#5),", "[1,2)}"},
	{"[", "1,", "1]"},
	{"[", "#,", "0]"},
	{"[", `{"a":[#]},`, "0]"},
	{"{", `"k#":#,`, `"a":0}`},
	{`"`, "a", `"`},
	{"{", "#:1,", "999999999:1}/1000000000"},
	{"(", "(#,#),(#,0),", "(0,0))"},
	{"(", "#,", "1)"},
	{"", "k#=>#,", "a=>1"},
	{"", "a.", "a"},
	{"", "b|", "b{1,}"},
	{"", "*.a.", "b"},
	{"", "w# | ", "a"},
	{"", "a <-> ", "a"},
	{"", "w#:# ", ""},
	{"a:", "#,", "1"},
	{"$", ".**", ""},
	{"$[*] ? (@ == $[*] && @ < 0)", "", ""},
	{"$[", "0 to last,", "0]"},
	{"$", "[*]", ""},
}

var knownShapes = map[types.OID][]shape{}

// shapesOf returns the shapes that a type accepts.
func shapesOf(oid types.OID) []shape {
	if known := knownShapes[oid]; known != nil {
		return known
	}
	info, candidates := types.Lookup(oid), literals
	switch {
	case info.Category == 'S', oid == types.ByteaOID, oid == types.RecordOID, info.Name == "cstring":
		candidates = texts
	case types.IsArray(oid) && strings.HasPrefix(info.Name, "_"):
		candidates = arrayShapes(types.ElemOf(oid))
	}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(s shape) bool { return s.largest(oid, smallestBytes).value.IsNull() })
	if len(candidates) == 0 {
		panic("no literal is valid for the type " + info.Name)
	}
	if slices.ContainsFunc(candidates, func(s shape) bool { return s.middle != "" }) && info.Len < 0 && info.Category != 'S' && info.Category != 'N' && oid != types.ByteaOID {
		short := 0 // of the many short ones that a lenient type accepts, two are enough
		candidates = slices.DeleteFunc(candidates, func(s shape) bool {
			if s.middle == "" && !strings.HasPrefix(s.head, "$") {
				short++
				return short > 2
			}
			return false
		})
	}
	knownShapes[oid] = candidates
	return candidates
}

// arrayShapes has many small elements, alike or distinct, and a single large one.
func arrayShapes(element types.OID) []shape {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	list := []shape{{"{", "#,", "0}"}, {"{", "{#,1},", "{0,0}}"}, {"{60000000}", "", ""}, {"{", "NULL,", "NULL}"}}
	shapes := shapesOf(element)
	small := `"` + escape(shapes[0].text(len(shapes[0].middle))) + `"`
	list = append(list, shape{"{", small + ",", small + "}"})
	if i := slices.IndexFunc(shapes, func(s shape) bool { return s.middle != "" }); i >= 0 {
		list = append(list, shape{`{"` + escape(shapes[i].head), escape(shapes[i].middle), escape(shapes[i].tail) + `"}`})
	}
	return list
}
