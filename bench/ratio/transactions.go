package main

import (
	"context"
	"crypto/md5"
	"fmt"
	"strings"
	"time"
)

// transactionKeys are the shard keys of the everyday transactions' tables, on three shards and on Citus.
var transactionKeys = map[string]string{
	"accounts": "id", "tellers": "id", "branches": "id", "history": "aid",
	"threads": "tenant", "messages": "tenant",
}

// transactionWorkloads lists the everyday transactions: three reads and three writes.
func transactionWorkloads() []benchmark {
	const clients = 8
	pick := fmt.Sprintf("\\set tenant random(1, %d)\n\\set thread random(1, %d)\n", chatTenants, tenantThreads)
	list := []benchmark{
		throughput("point select", accounts, reads, clients, pointSelect),
		throughput("20 rows by an index", chat, reads, clients, pick+latestMessages),
		throughput("a tenant's list with counts", chat, reads, clients, pick+threadList),
		throughput("single-row update", accounts, writes, clients, singleUpdate),
		throughput("a tenant's transaction", chat, writes, clients, pick+postMessage),
		throughput("pgbench TPC-B", bank, writes, clients, transaction(tellerAndBranch)),
	}
	for i := range list {
		list[i].everyday, list[i].section = true, transactions
	}
	return list
}

// The statements of a chat application.
const (
	latestMessages = "SELECT id, body, meta FROM messages WHERE tenant = :tenant AND thread = :thread ORDER BY sent DESC LIMIT 20;\n"
	threadList     = `SELECT t.id, t.title, (SELECT count(*) FROM messages m WHERE m.tenant = t.tenant AND m.thread = t.id)
FROM threads t WHERE t.tenant = :tenant ORDER BY t.changed DESC LIMIT 20;
`
	postMessage = `\set id random(1, 1000000000000000000)
BEGIN;
SELECT title FROM threads WHERE tenant = :tenant AND id = :thread FOR UPDATE;
INSERT INTO messages VALUES (:tenant, lpad(to_hex(:id::bigint), 32, '0')::uuid, :thread, now(), 'a reply of one line', '{"author": "model"}');
UPDATE threads SET length = length + 1, changed = now() WHERE tenant = :tenant AND id = :thread;
END;
`
)

const (
	chatTenants    = 200
	tenantThreads  = 50
	threadMessages = 20
)

// chat has tenants with threads of messages. The tenants write in turn, so a thread's messages do not arrive together.
var chat = dataset{"chat", func(ctx context.Context, _ options, s *server) error {
	const threads = chatTenants * tenantThreads
	stamp := func(n int) string { return time.Unix(1_700_000_000+int64(n), 0).UTC().Format(time.RFC3339) }
	thread := func(dst []byte, n int) []byte {
		return fmt.Appendf(dst, "%d\t%d\tthe subject of thread %d\t%d\t%s\n", n%chatTenants+1, n/chatTenants+1, n, threadMessages, stamp(n))
	}
	message := func(dst []byte, n int) []byte {
		id := fmt.Sprintf("%x", md5.Sum(fmt.Append(nil, n)))
		return fmt.Appendf(dst, "%d\t%s\t%d\t%s\t%s\t{\"author\": \"user\"}\n", n%chatTenants+1, id, n%threads/chatTenants+1, stamp(n), strings.Repeat(id, 6))
	}
	if err := table(ctx, s, "threads", "tenant int, id int, title text, length int, changed timestamptz, PRIMARY KEY (tenant, id)", threads, thread); err != nil {
		return err
	}
	if err := table(ctx, s, "messages", "tenant int, id uuid, thread int, sent timestamptz, body text, meta jsonb, PRIMARY KEY (tenant, id)", threads*threadMessages, message); err != nil {
		return err
	}
	return execute(ctx, s.url, "CREATE INDEX ON threads (tenant, changed)", "CREATE INDEX ON messages (tenant, thread, sent)",
		"ANALYZE threads", "ANALYZE messages", "CHECKPOINT")
}}
