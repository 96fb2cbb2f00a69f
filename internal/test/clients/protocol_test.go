//go:build e2e

package clients

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// protocol sends the messages of testdata/protocol.txt to every server. A case is a
// connection of its own, with the settings that it names; all its messages go out before
// the first answer is read. "not" names a server that the case leaves out. The answers in
// the file are PostgreSQL's.
//
//	Q text                      Query
//	Q! text                     Query that the server shall skip
//	P name [oid,…] text         Parse; - stands for the unnamed, and for no types
//	B portal name [value…]      Bind; values are text, \N is null, 0x… binary; results=1,0 and
//	                            formats=… give format codes as they are
//	D S|P name                  Describe
//	E portal [rows]             Execute
//	C S|P name                  Close
//	S, H                        Sync, Flush
//	d data, c, f message        CopyData (\n and \t escaped), CopyDone, CopyFail
func protocol(t *testing.T, servers []*server) {
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			exec1(t, s.connect(t), "CREATE SCHEMA protocol")
			if rewriting() && !s.postgres {
				return // its answers do not count
			}
			datadriven.RunTest(t, "testdata/protocol.txt", func(t *testing.T, d *datadriven.TestData) string { return s.exchange(t, d) })
		})
	}
}

// exchange runs one case.
func (s *server) exchange(t *testing.T, d *datadriven.TestData) string {
	config, err := pgconn.ParseConfig(s.url.String())
	if err != nil {
		t.Fatal(err)
	}
	config.RuntimeParams["search_path"] = "protocol"
	for _, a := range d.CmdArgs {
		if a.Key == "not" && a.Vals[0] == s.name {
			return d.Expected
		} else if a.Key == "not" {
			continue
		}
		config.RuntimeParams[a.Key] = strings.Join(a.Vals, ",")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err.Error()
	}
	raw, err := conn.Hijack()
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Conn.Close()
	_ = raw.Conn.SetDeadline(time.Now().Add(time.Minute))
	rounds := 0
	for line := range strings.SplitSeq(d.Input, "\n") {
		raw.Frontend.Send(message(t, line))
		if line == "S" || strings.HasPrefix(line, "Q ") {
			rounds++
		}
	}
	if err := raw.Frontend.Flush(); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	formats := []int16(nil)
	for rounds > 0 {
		m, err := raw.Frontend.Receive()
		if err != nil {
			fmt.Fprintln(&out, "closed")
			break
		}
		if _, ok := m.(*pgproto3.ReadyForQuery); ok {
			rounds--
		}
		if p, ok := m.(*pgproto3.ParameterStatus); ok && strings.HasPrefix(p.Name, "helios.") {
			continue // the router's own, beside PostgreSQL's
		}
		if r, ok := m.(*pgproto3.RowDescription); ok {
			formats = nil
			for _, f := range r.Fields {
				formats = append(formats, f.Format)
			}
		}
		fmt.Fprintln(&out, answer(m, formats))
	}
	return out.String()
}

// message makes a message of its line.
func message(t *testing.T, line string) pgproto3.FrontendMessage {
	kind, rest, _ := strings.Cut(line, " ")
	words := strings.Fields(rest)
	name := func(i int) string {
		if i >= len(words) || words[i] == "-" {
			return ""
		}
		return words[i]
	}
	switch kind {
	case "Q", "Q!":
		return &pgproto3.Query{String: rest}
	case "P":
		parts := strings.SplitN(rest, " ", 3)
		p := &pgproto3.Parse{Name: name(0), Query: strings.Join(parts[2:], "")}
		if parts[1] != "-" {
			for oid := range strings.SplitSeq(parts[1], ",") {
				p.ParameterOIDs = append(p.ParameterOIDs, uint32(number(t, oid)))
			}
		}
		return p
	case "B":
		return bindMessage(t, name(0), name(1), words[2:])
	case "D":
		return &pgproto3.Describe{ObjectType: words[0][0], Name: name(1)}
	case "E":
		e := &pgproto3.Execute{Portal: name(0)}
		if len(words) > 1 {
			e.MaxRows = uint32(number(t, words[1]))
		}
		return e
	case "C":
		return &pgproto3.Close{ObjectType: words[0][0], Name: name(1)}
	case "S":
		return &pgproto3.Sync{}
	case "H":
		return &pgproto3.Flush{}
	case "d":
		return &pgproto3.CopyData{Data: []byte(strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(rest))}
	case "c":
		return &pgproto3.CopyDone{}
	case "f":
		return &pgproto3.CopyFail{Message: rest}
	}
	t.Fatalf("no message is called %q", kind)
	return nil
}

func number(t *testing.T, s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func bindMessage(t *testing.T, portal, statement string, words []string) *pgproto3.Bind {
	b := &pgproto3.Bind{DestinationPortal: portal, PreparedStatement: statement}
	binary := false
	for _, w := range words {
		codes := func(list string) (out []int16) {
			for code := range strings.SplitSeq(list, ",") {
				out = append(out, int16(number(t, code)))
			}
			return out
		}
		if list, ok := strings.CutPrefix(w, "results="); ok {
			b.ResultFormatCodes = codes(list)
			continue
		}
		if list, ok := strings.CutPrefix(w, "formats="); ok {
			b.ParameterFormatCodes = codes(list)
			continue
		}
		format, value := int16(0), []byte(w)
		if digits, ok := strings.CutPrefix(w, "0x"); ok {
			format, binary = 1, true
			value, _ = hex.DecodeString(digits)
		} else if w == `\N` {
			value = nil
		}
		b.Parameters = append(b.Parameters, value)
		if len(b.ParameterFormatCodes) < len(b.Parameters) {
			b.ParameterFormatCodes = append(b.ParameterFormatCodes, format)
		}
	}
	if !binary && len(b.ParameterFormatCodes) == len(b.Parameters) {
		allText := true
		for _, c := range b.ParameterFormatCodes {
			allText = allText && c == 0
		}
		if allText {
			b.ParameterFormatCodes = nil
		}
	}
	return b
}

// answer shows a message of the server in a line.
func answer(m pgproto3.BackendMessage, formats []int16) string {
	switch m := m.(type) {
	case *pgproto3.RowDescription:
		var words []string
		for _, f := range m.Fields {
			w := fmt.Sprintf("%s:%d:%d:%d:%d", f.Name, f.DataTypeOID, f.DataTypeSize, f.TypeModifier, f.Format)
			if f.TableOID != 0 {
				w += fmt.Sprint(":column ", f.TableAttributeNumber)
			}
			words = append(words, w)
		}
		return "RowDescription " + strings.Join(words, ", ")
	case *pgproto3.DataRow:
		return "DataRow " + cells(m.Values, formats)
	case *pgproto3.ParameterDescription:
		return fmt.Sprintf("ParameterDescription %v", m.ParameterOIDs)
	case *pgproto3.CommandComplete:
		return fmt.Sprintf("CommandComplete %s", m.CommandTag)
	case *pgproto3.ReadyForQuery:
		return "ReadyForQuery " + string(m.TxStatus)
	case *pgproto3.ParameterStatus:
		return "ParameterStatus " + m.Name + " = " + m.Value
	case *pgproto3.ErrorResponse:
		return "ErrorResponse " + fields(m)
	case *pgproto3.NoticeResponse:
		return "NoticeResponse " + fields((*pgproto3.ErrorResponse)(m))
	case *pgproto3.CopyInResponse:
		return fmt.Sprintf("CopyInResponse %d %v", m.OverallFormat, m.ColumnFormatCodes)
	case *pgproto3.CopyOutResponse:
		return fmt.Sprintf("CopyOutResponse %d %v", m.OverallFormat, m.ColumnFormatCodes)
	case *pgproto3.CopyData:
		return fmt.Sprintf("CopyData %q", m.Data)
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", m), "*pgproto3.")
}

func cells(values [][]byte, formats []int16) string {
	words := make([]string, len(values))
	for i, v := range values {
		switch {
		case v == nil:
			words[i] = `\N`
		case i < len(formats) && formats[i] == 1:
			words[i] = "0x" + hex.EncodeToString(v)
		default:
			words[i] = string(v)
			for _, c := range v {
				if c < ' ' || c > '~' {
					words[i] = "0x" + hex.EncodeToString(v)
					break
				}
			}
		}
	}
	return strings.Join(words, " | ")
}

func fields(m *pgproto3.ErrorResponse) string {
	out := m.SeverityUnlocalized + " " + m.Code + " " + m.Message
	for _, f := range []struct{ name, value string }{
		{"detail", m.Detail}, {"hint", m.Hint}, {"where", m.Where}, {"table", m.TableName}, {"column", m.ColumnName}, {"constraint", m.ConstraintName},
	} {
		if f.value != "" {
			out += "; " + f.name + " " + strings.ReplaceAll(f.value, "\n", " / ")
		}
	}
	if m.Position != 0 {
		out += fmt.Sprint("; at ", m.Position)
	}
	return out
}
