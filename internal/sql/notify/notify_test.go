package notify

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

func TestBatch(t *testing.T) {
	var b Batch
	add := func(channel, payload string) {
		t.Helper()
		if err := b.Add(Message{channel, payload}); err != nil {
			t.Fatal(err)
		}
	}
	add("a", "1")
	add("a", "")
	add("a", "1")
	add("b", "1")
	b.Truncate(1)
	add("b", "1")
	encoded := b.Encode(5, 300)
	if want := "\x01\x05\xac\x02\x01a\x011\x01b\x011"; string(encoded) != want {
		t.Errorf("encoded as %q, want %q", encoded, want)
	}
	got, err := Decode(encoded)
	if want := (Sent{5, 300, []Message{{"a", "1"}, {"b", "1"}}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, damaged := range [][]byte{nil, {2, 5, 1}, encoded[:len(encoded)-1]} {
		if _, err := Decode(damaged); types.CodeOf(err) != "XX001" {
			t.Errorf("%q: %v", damaged, err)
		}
	}
	for i := 0; err == nil && i < maxBatchBytes/7000; i++ {
		err = b.Add(Message{fmt.Sprint(i), strings.Repeat("x", maxPayloadBytes)})
	}
	if types.CodeOf(err) != "54000" {
		t.Errorf("an oversized batch: %v", err)
	}
}

func TestReadReturnsTheOldestThatFit(t *testing.T) {
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for i := range 4 {
		var b storage.Batch
		b.Put(Key, make([]byte, windowBytes/2))
		if err := store.Apply(storage.Position{Term: 1, LSN: wal.LSN(i + 1)}, storage.Commit(hlc.Timestamp(10*(i+1)), &b)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		after, until hlc.Timestamp
		want         []hlc.Timestamp // the commits, then Until
	}{
		{0, 50, []hlc.Timestamp{10, 20, 29}},
		{29, 50, []hlc.Timestamp{30, 40, 50}},
		{10, 20, []hlc.Timestamp{20, 20}},
	} {
		w, err := Read(store, c.after, c.until)
		var got []hlc.Timestamp
		for _, commit := range w.Commits {
			got = append(got, commit.Time)
		}
		if got = append(got, w.Until); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: got %v, %v", c, got, err)
		}
	}
	if _, err := store.Collect(t.Context(), 35); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(store, 10, 50); !errors.Is(err, storage.ErrTooOld) {
		t.Errorf("below the horizon: %v", err)
	}
}

func TestMergeStopsAtTheShortestWindow(t *testing.T) {
	a, b := []byte("a"), []byte("b")
	merged := Merge([]Window{{9, []Commit{{3, a}, {8, a}}}, {6, []Commit{{2, b}, {3, b}}}})
	got, err := DecodeWindow(merged.Encode())
	if want := (Window{6, []Commit{{2, b}, {3, a}, {3, b}}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

// script is a Cursor whose windows a test supplies. The zero window stands for a failure.
type script struct {
	*Hub
	now     hlc.Timestamp
	windows chan Window
}

func newScript(t *testing.T) *script {
	s := &script{windows: make(chan Window)}
	s.Hub = NewHub(func(context.Context) (Cursor, hlc.Timestamp, error) { return s, s.now, nil })
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

func (s *script) Next(ctx context.Context) (Window, error) {
	select {
	case w := <-s.windows:
		if w.Until == 0 {
			return w, errors.New("a gap")
		}
		return w, nil
	case <-ctx.Done():
		return Window{}, ctx.Err()
	}
}

func (*script) Close() {}

func (s *script) commit(t *testing.T, at hlc.Timestamp, database types.OID, messages ...Message) {
	s.windows <- Window{at, []Commit{{at, (&Batch{messages: messages}).Encode(database, 7)}}}
	s.CatchUp(t.Context(), at)
}

func (s *script) listen(t *testing.T, channels ...string) (*Listener, <-chan *types.Error) {
	ended := make(chan *types.Error, 1)
	l := s.NewListener(1, func(e *types.Error) { ended <- e })
	if err := l.Listen(t.Context(), channels); err != nil {
		t.Fatal(err)
	}
	return l, ended
}

func wantQueue(t *testing.T, l *Listener, want string) {
	t.Helper()
	if got := fmt.Sprint(l.Take()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestListenersGetTheirChannelsFromTheirStart(t *testing.T) {
	s := newScript(t)
	early, _ := s.listen(t, "a", "b")
	s.now = 10
	late, _ := s.listen(t, "a")
	s.commit(t, 10, 1, Message{"a", "1"}, Message{"b", "2"})
	s.commit(t, 11, 2, Message{"a", "other database"})
	s.commit(t, 12, 1, Message{"a", "3"}, Message{"c", "4"})
	early.Keep([]string{"a"})
	wantQueue(t, early, "[{7 a 1} {7 a 3}]")
	wantQueue(t, late, "[{7 a 3}]")
}

func TestGapEndsListeners(t *testing.T) {
	s := newScript(t)
	_, ended := s.listen(t, "a")
	s.windows <- Window{}
	if e := <-ended; e.Code != "08006" || e.Severity != "FATAL" {
		t.Errorf("ended with %v", e)
	}
	next, _ := s.listen(t, "a")
	s.commit(t, 5, 1, Message{"a", "1"})
	wantQueue(t, next, "[{7 a 1}]")
}

func TestFullQueueEndsItsListenerAlone(t *testing.T) {
	s := newScript(t)
	_, ended := s.listen(t, "a")
	reader, _ := s.listen(t, "a")
	quarter := Message{"a", strings.Repeat("x", maxQueueBytes/4)}
	for at := range hlc.Timestamp(4) {
		s.commit(t, at+1, 1, quarter)
		if n := len(reader.Take()); n != 1 {
			t.Fatalf("the reader got %d notifications", n)
		}
		if usage := s.Usage(); at == 1 && (usage < 0.5 || usage > 0.51) {
			t.Errorf("usage is %v, want a half", usage)
		}
	}
	if e := <-ended; e.Code != "54000" {
		t.Errorf("ended with %v", e)
	}
}

func TestListenersShareOneCopyOfACommit(t *testing.T) {
	s := newScript(t)
	messages := make([]Message, 3*takenMax+1)
	for i := range messages {
		messages[i] = Message{"ab"[i%2:][:1], fmt.Sprint(i)}
	}
	first, _ := s.listen(t, "a", "b")
	s.commit(t, 1, 1, messages...)
	one := s.Usage()
	first.Keep(nil)
	var listeners []*Listener
	for range 100 {
		l, _ := s.listen(t, "a", "b")
		listeners = append(listeners, l)
	}
	if s.commit(t, 2, 1, messages...); s.Usage() > 1.1*one {
		t.Errorf("the usage of a hundred listeners is %v, and that of one %v", s.Usage(), one)
	}
	for _, l := range listeners {
		var got []Message
		for taken := l.Take(); len(taken) > 0; taken = l.Take() {
			for _, n := range taken {
				got = append(got, Message{n.Channel, n.Payload})
			}
		}
		if !reflect.DeepEqual(got, messages) {
			t.Fatalf("got %d of %d notifications, or another order", len(got), len(messages))
		}
	}
	if s.Usage() != 0 {
		t.Errorf("the usage of empty queues is %v", s.Usage())
	}
}

func TestAllQueuesTogetherAreBounded(t *testing.T) {
	s := newScript(t)
	var ended []<-chan *types.Error
	for i, mebibytes := range []int{40, 50, 40} {
		_, end := s.listen(t, fmt.Sprint(i))
		s.commit(t, hlc.Timestamp(i+1), 1, Message{fmt.Sprint(i), strings.Repeat("x", mebibytes<<20)})
		ended = append(ended, end)
	}
	if got := fmt.Sprint(len(ended[0]), len(ended[1]), len(ended[2])); got != "0 1 0" {
		t.Errorf("ended: %s, want only the largest", got)
	}
}
