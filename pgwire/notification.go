package pgwire

import "time"

// Notification is a NotificationResponse. PID identifies the sender's session.
type Notification struct {
	PID              uint32
	Channel, Payload string
}

// NotificationQueue holds the notifications that wait for a client.
type NotificationQueue interface {
	// Ready receives a value after a notification was queued.
	Ready() <-chan struct{}
	// Take removes and returns notifications, oldest first: all of them, or at least 1,024.
	Take() []Notification
}

// NotificationReceiver is a Client that can receive notifications.
type NotificationReceiver interface {
	// ReceiveNotifications has the server send a queue's notifications whenever the session is outside
	// a transaction: before ReadyForQuery, and at once while the client is idle. Nil ends that.
	ReceiveNotifications(q NotificationQueue)
}

// ReceiveNotifications implements NotificationReceiver.
func (c *conn) ReceiveNotifications(q NotificationQueue) { c.notifications = q }

// readyListening sends ReadyForQuery to a listening client outside a transaction, and then its
// notifications until the next message arrives. Meanwhile another goroutine owns the reader.
func (c *conn) readyListening() error {
	if err := c.appendNotifications(); err != nil {
		return err
	}
	if err := c.out.readyForQuery('I'); err != nil {
		return err
	}
	arrived := make(chan struct{})
	go func() {
		defer close(arrived)
		c.in.peek() // an error stays with the reader
	}()
	for {
		select {
		case <-arrived:
			return nil
		case <-c.notifications.Ready():
		}
		err := c.appendNotifications()
		if err == nil {
			err = c.out.flush()
		}
		if err != nil {
			c.net.SetReadDeadline(time.Unix(1, 0))
			<-arrived
			return err
		}
	}
}

// takenMin is the smallest result of NotificationQueue.Take that may leave notifications behind.
const takenMin = 1024

func (c *conn) appendNotifications() error {
	for {
		taken := c.notifications.Take()
		if err := c.appendTaken(taken); err != nil || len(taken) < takenMin {
			return err
		}
	}
}

func (c *conn) appendTaken(taken []Notification) error {
	for _, n := range taken {
		c.out.begin('A')
		c.out.int32(int32(n.PID))
		c.out.cstring(n.Channel)
		c.out.cstring(n.Payload)
		if err := c.out.end(); err != nil {
			return err
		}
	}
	return nil
}
