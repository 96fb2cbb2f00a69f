package session

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Notifier is a Tx that can commit notifications.
type Notifier interface {
	// Notify adds the transaction's encoded notifications to its commit record. Only Commit or
	// Rollback may follow.
	Notify(ctx context.Context, batch []byte) error
}

// ownNotificationWait bounds how long a commit waits for the notifications that its session sent to
// itself. PostgreSQL delivers those before ReadyForQuery.
const ownNotificationWait = time.Second

// notifications is a session's part in LISTEN and NOTIFY. Both take effect at commit.
type notifications struct {
	hub    *notify.Hub // nil if the host has none
	info   *Info
	client pgwire.Client
	begin  func(context.Context) (Tx, error) // returns the transaction that is about to commit

	listener *notify.Listener // nil while the session has no channels
	channels []string         // as committed

	outgoing notify.Batch
	memory   exec.Memory // of running statements, to which outgoing is charged
	charged  int64
	changes  []channelChange
	saved    []notificationMark // by savepoint level
}

// channelChange is a LISTEN or UNLISTEN of the running transaction. The empty channel stands for all.
type channelChange struct {
	channel string
	listen  bool
}

// notificationMark holds the lengths of outgoing and changes.
type notificationMark struct{ outgoing, changes int }

func errNoNotifications(command string) error {
	return types.Errorf("0A000", "%s is not supported in this session", command).WithHint("Connect with a PostgreSQL client.")
}

func (n *notifications) allowed(command string) error {
	if n.hub == nil || n.info.Login == RouterRole {
		return errNoNotifications(command)
	}
	return nil
}

// notify is NOTIFY and pg_notify.
func (n *notifications) notify(channel, payload string) error {
	if err := n.allowed("NOTIFY"); err != nil {
		return err
	}
	before := len(n.outgoing.Messages())
	if err := n.outgoing.Add(notify.Message{Channel: channel, Payload: payload}); err != nil {
		return err
	}
	if more := n.outgoing.Bytes() - n.charged; more > 0 {
		if err := n.memory.Reserve(more); err != nil {
			n.outgoing.Truncate(before)
			return err
		}
		n.charged += more
	}
	return nil
}

// listen is LISTEN.
func (n *notifications) listen(channel string) error {
	if _, ok := n.client.(pgwire.NotificationReceiver); !ok {
		return errNoNotifications("LISTEN")
	}
	if n.info.host.standby() {
		return types.Errorf("25006", "cannot execute LISTEN during recovery").WithHint("Connect to the primary, a proxy or a router.")
	}
	if err := n.allowed("LISTEN"); err != nil {
		return err
	}
	n.changes = append(n.changes, channelChange{channel, true})
	return nil
}

// unlisten is UNLISTEN, of all channels if channel is empty.
func (n *notifications) unlisten(channel string) {
	if n.listener != nil || len(n.changes) > 0 {
		n.changes = append(n.changes, channelChange{channel, false})
	}
}

// call runs pg_notify, pg_listening_channels or pg_notification_queue_usage.
func (n *notifications) call(function string, args []types.Value) (rows []types.Row, err error) {
	switch function {
	case "pg_notify":
		var texts [2]string // NULL counts as empty
		for i, v := range args {
			if !v.IsNull() {
				texts[i] = v.AsText()
			}
		}
		return []types.Row{{types.Text("")}}, n.notify(texts[0], texts[1])
	case "pg_listening_channels":
		for _, channel := range n.channels {
			rows = append(rows, types.Row{types.Text(channel)})
		}
		return rows, nil
	}
	usage := 0.0
	if n.hub != nil {
		usage = n.hub.Usage()
	}
	return []types.Row{{types.Float(usage)}}, nil
}

// wanted returns the channels that the session has if the transaction commits.
func (n *notifications) wanted() []string {
	channels := slices.Clone(n.channels)
	for _, c := range n.changes {
		if !c.listen {
			channels = slices.DeleteFunc(channels, func(name string) bool { return c.channel == "" || c.channel == name })
		} else if !slices.Contains(channels, c.channel) {
			channels = append(channels, c.channel)
		}
	}
	return channels
}

// preCommit starts to listen on new channels, so that the session receives what this transaction
// sends, and hands the notifications to the engine.
func (n *notifications) preCommit(ctx context.Context) error {
	if len(n.changes) > 0 {
		if err := n.subscribe(ctx); err != nil {
			return err
		}
	}
	if len(n.outgoing.Messages()) == 0 {
		return nil
	}
	tx, err := n.begin(ctx)
	if err != nil {
		return err
	}
	notifier, ok := tx.(Notifier)
	if !ok {
		return errNoNotifications("NOTIFY")
	}
	return notifier.Notify(ctx, n.outgoing.Encode(n.info.DatabaseOID, n.info.PID))
}

func (n *notifications) subscribe(ctx context.Context) error {
	added := slices.DeleteFunc(n.wanted(), n.listensTo)
	if len(added) == 0 {
		return nil
	}
	if n.listener == nil {
		n.listener = n.hub.NewListener(n.info.DatabaseOID, n.client.Terminate)
		n.client.(pgwire.NotificationReceiver).ReceiveNotifications(n.listener)
	}
	return n.listener.Listen(ctx, added)
}

func (n *notifications) listensTo(channel string) bool { return slices.Contains(n.channels, channel) }

func (n *notifications) prePrepare() error {
	if len(n.changes) == 0 && len(n.outgoing.Messages()) == 0 {
		return nil
	}
	return types.Errorf("0A000", "cannot PREPARE a transaction that has executed LISTEN, UNLISTEN, or NOTIFY")
}

func (n *notifications) end(ctx context.Context, how ending) {
	if n.saved = n.saved[:0]; n.charged > 0 {
		_ = n.memory.Reserve(-n.charged) // returning memory cannot fail
		n.charged = 0
	}
	if len(n.changes) > 0 {
		if how == committed {
			n.channels = n.wanted()
		}
		n.changes = nil
		n.keep(n.channels)
	}
	sent := n.outgoing.Messages()
	if sent == nil {
		return
	}
	n.outgoing = notify.Batch{}
	if how == committed && slices.ContainsFunc(sent, func(m notify.Message) bool { return n.listensTo(m.Channel) }) {
		ctx, cancel := context.WithTimeout(ctx, ownNotificationWait)
		defer cancel()
		n.hub.CatchUp(ctx, hlc.Timestamp(n.info.Token()))
	}
}

// keep stops listening on all other channels.
func (n *notifications) keep(channels []string) {
	if n.listener == nil {
		return
	}
	if n.listener.Keep(channels); len(channels) == 0 {
		n.listener = nil
		n.client.(pgwire.NotificationReceiver).ReceiveNotifications(nil)
	}
}

func (n *notifications) savepoint(sp savepointID) {
	n.saved = append(n.saved[:sp.level], notificationMark{len(n.outgoing.Messages()), len(n.changes)})
}

func (n *notifications) release(sp savepointID) { n.saved = n.saved[:sp.level] }

func (n *notifications) rollbackTo(_ context.Context, sp savepointID) error {
	mark := n.saved[sp.level]
	n.outgoing.Truncate(mark.outgoing)
	n.changes = n.changes[:mark.changes]
	return nil
}
