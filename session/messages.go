package session

import (
	"context"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/types"
)

// emitMessage is pg_logical_emit_message(transactional, prefix, content). It writes into the transaction as a nested
// statement does, so savepoints and retries undo it. The LSN that it returns lies before the commit's.
func (f *functions) emitMessage(ctx context.Context, args []types.Value) (types.Value, error) {
	s := f.session
	m := history.Message{Database: s.catalog().Database().OID, Prefix: args[1].AsText(), Content: []byte(args[2].AsText())}
	switch {
	case !args[0].AsBool():
		return types.Null, types.Errorf("0A000", "non-transactional logical messages are not supported").
			WithHint("Pass true as the first argument. The message is then delivered with its transaction.")
	case len(m.Prefix)+len(m.Content) > history.MessageBytesMax:
		return types.Null, types.Errorf("54000", "a logical message must not exceed %d bytes", history.MessageBytesMax)
	case routinesOf(s) == nil:
		return types.Null, errNoMessages()
	}
	s.routines.nest()
	tx, err := s.begun(ctx)
	if err != nil {
		return types.Null, err
	}
	writer, ok := tx.(history.MessageWriter)
	if !ok {
		return types.Null, errNoMessages()
	}
	s.tx.writes = true
	at, err := writer.WriteMessage(ctx, m)
	return types.Int(int64(history.CommitLSN(at))), err
}

func errNoMessages() error {
	return types.Errorf("0A000", "pg_logical_emit_message is not supported here").WithHint("Call it in a statement, a function or a trigger.")
}
