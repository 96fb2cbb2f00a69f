package backup

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/types"
)

// segment is an archived object with the commits above from, up to and including to.
type segment struct {
	archive  string
	from, to Point
	kind     segmentKind
}

// segmentKind is in a segment's name, so that readers can skip what they do not need.
type segmentKind string

const (
	idleSegment   segmentKind = "idle" // no commits
	rowsSegment   segmentKind = "rows"
	schemaSegment segmentKind = "ddl" // rows, and statements in its header
)

func (s segment) name() string {
	return fmt.Sprintf("%s/%s-%016x-%016x.%s", segmentFolder, s.archive, uint64(s.from), uint64(s.to), s.kind)
}

// parseSegment reads the name of a segment, or of a part, which has its number in place of to.
func parseSegment(name string) (s segment, ok bool) {
	base, kind, _ := strings.Cut(path.Base(name), ".")
	words := strings.Split(base, "-")
	if len(words) != 3 {
		return s, false
	}
	from, fromErr := strconv.ParseUint(words[1], 16, 64)
	to, toErr := strconv.ParseUint(words[2], 16, 64)
	return segment{words[0], Point(from), Point(to), segmentKind(kind)}, fromErr == nil && toErr == nil
}

// segmentHeader precedes the last events of a segment.
type segmentHeader struct {
	Parts       []string     `json:"parts,omitempty"` // objects with the earlier events
	Definitions []Definition `json:"definitions,omitempty"`
}

// Definition is an archived schema change or TRUNCATE.
type Definition struct {
	At        Point  `json:"at"`        // of its commit; At-1 is the state just before
	Statement string `json:"statement"` // shortened to one line
}

// LSN returns the LSN of the definition's commit, from which ParsePoint gives the point just before.
func (d Definition) LSN() string { return formatLSN(feed.CommitLSN(hlc.Timestamp(d.At))) }

// event is one step of a commit.
type event struct {
	op         eventOp
	at         Point
	relation   types.OID
	key, value []byte
}

type eventOp byte

const (
	catalogEvent  eventOp = 'c' // an empty value deletes the catalog row
	sequenceEvent eventOp = 's' // the value is a mark as JSON
	truncateEvent eventOp = 't'
	rowEvent      eventOp = 'r' // an empty value deletes the row
)

// segmentWriter collects the events of one segment. It uploads them in parts as they come, so a
// transaction of any size takes bounded memory.
type segmentWriter struct {
	r *Repository
	segment
	header segmentHeader
	events []byte
}

func (w *segmentWriter) add(ctx context.Context, e event) error {
	for _, n := range [...]uint64{uint64(e.op), uint64(e.at - w.from), uint64(e.relation)} {
		w.events = binary.AppendUvarint(w.events, n)
	}
	if w.events = appendField(appendField(w.events, e.key), e.value); len(w.events) < packBytes {
		return nil
	}
	name := fmt.Sprintf("%s/%s-%016x-%08x.%s", partFolder, w.archive, uint64(w.from), len(w.header.Parts), randomID(8))
	_, err := w.r.write(ctx, name, w.events)
	w.header.Parts, w.events = append(w.header.Parts, name), w.events[:0]
	return err
}

// finish writes the segment, which ends at to.
func (w *segmentWriter) finish(ctx context.Context, to Point) error {
	switch w.to = to; {
	case len(w.header.Definitions) > 0:
		w.kind = schemaSegment
	case len(w.events)+len(w.header.Parts) > 0:
		w.kind = rowsSegment
	default:
		w.kind = idleSegment
	}
	header, err := json.Marshal(w.header)
	if err == nil {
		_, err = w.r.write(ctx, w.name(), append(appendField(nil, header), w.events...))
	}
	return err
}

func (r *Repository) readSegment(ctx context.Context, s segment) (header segmentHeader, events []byte, err error) {
	plain, err := r.read(ctx, s.name())
	if err != nil {
		return header, nil, err
	}
	in := fields{rest: plain}
	if json.Unmarshal(in.bytes(), &header) != nil {
		return header, nil, errCorrupt(s.name())
	}
	return header, in.rest, nil
}

// eachEvent calls f with the events of a segment in order. Their bytes remain valid.
func (r *Repository) eachEvent(ctx context.Context, s segment, f func(event) error) error {
	header, last, err := r.readSegment(ctx, s)
	if err != nil {
		return err
	}
	for _, name := range append(header.Parts, s.name()) {
		in := fields{rest: last}
		if name != s.name() {
			if in.rest, err = r.read(ctx, name); err != nil {
				return err
			}
		}
		for in.more() {
			e := event{eventOp(in.number()), s.from + Point(in.number()), types.OID(in.number()), in.bytes(), in.bytes()}
			if in.malformed {
				return errCorrupt(name)
			}
			if err := f(e); err != nil {
				return err
			}
		}
	}
	return nil
}
