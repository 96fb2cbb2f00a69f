package main

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// agreeingServer serves one connection, answers each simple query with true, and returns its URL.
func agreeingServer(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	serving.Go(func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		b := pgproto3.NewBackend(conn, conn)
		_, err = b.ReceiveStartupMessage()
		b.Send(&pgproto3.AuthenticationOk{})
		b.Send(&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"})
		b.Send(&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"})
		for err == nil {
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
			if err = b.Flush(); err == nil {
				_, err = b.Receive()
			}
			b.Send(&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{{Name: []byte("answer"), DataTypeOID: 16}}})
			b.Send(&pgproto3.DataRow{Values: [][]byte{[]byte("t")}})
			b.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")})
		}
	})
	return "postgres://helios@" + l.Addr().String() + "/db?sslmode=disable&default_query_exec_mode=simple_protocol"
}

func TestBranchCommandsReport(t *testing.T) {
	for args, want := range map[string]string{
		"create dev":      `created branch "dev"`,
		"merge dev":       `merged branch "dev"`,
		"drop dev":        `dropped branch "dev"`,
		"drop dev --json": `{"branch":"dev","result":"dropped"}`,
	} {
		var out strings.Builder
		cmd := command()
		cmd.SetOut(&out)
		cmd.SetArgs(strings.Fields("branch " + args + " --url " + agreeingServer(t)))
		if err := cmd.ExecuteContext(t.Context()); err != nil || out.String() != want+"\n" {
			t.Errorf("helios branch %s: got %q, %v, want %q", args, out.String(), err, want)
		}
	}
}
