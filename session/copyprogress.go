package session

import (
	"io"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/types"
)

// copyProgress counts the work of a running COPY, for pg_stat_progress_copy. Other sessions read it.
type copyProgress struct {
	table         types.OID // 0 for a query
	from          bool
	bytes, tuples atomic.Int64
}

// report returns the present counts, or nil for a session that runs no COPY.
func (p *copyProgress) report() *routers.Copy {
	if p == nil {
		return nil
	}
	return &routers.Copy{Table: p.table, From: p.from, Bytes: p.bytes.Load(), Tuples: p.tuples.Load()}
}

// progressReader counts the bytes of COPY FROM.
type progressReader struct {
	io.Reader
	progress *copyProgress
}

func (r progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.progress.bytes.Add(int64(n))
	return n, err
}

// copyProgressRows are the rows of pg_stat_progress_copy. As in PostgreSQL, a role sees only the process
// and the database of a session whose statements it may not see.
func (h *Host) copyProgressRows(asks *Info) (rows []types.Row) {
	engine, err := h.options.Engine()
	if err != nil {
		return nil
	}
	cat := engine.Catalog()
	for _, reply := range asks.AskRouters(routers.Request{Op: routers.Sessions}) {
		for _, s := range reply.Sessions {
			if s.Copy == nil {
				continue
			}
			row := make(types.Row, 10)
			row[0], row[1], row[2] = types.Int(int64(s.PID)), types.Int(int64(s.DatabaseOID)), types.Text(s.Database)
			if c := s.Copy; maySeeRole(cat, asks, cat.RoleOID(s.User)) {
				command := "COPY TO"
				if c.From {
					command = "COPY FROM"
				}
				copy(row[3:], types.Row{types.Int(int64(c.Table)), types.Text(command), types.Text("PIPE"), types.Int(c.Bytes), types.Int(0), types.Int(c.Tuples)})
			}
			rows = append(rows, row)
		}
	}
	return rows
}
