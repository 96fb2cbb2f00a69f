package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Snapshot is a backup of all databases at one point.
type Snapshot struct {
	At      Point `json:"at"`
	Rows    int64 `json:"rows"`
	Bytes   int64 `json:"bytes"`   // of the rows, before compression
	Written int64 `json:"written"` // bytes that this backup added to the repository's packs
	// Cluster tells the snapshots of different clusters apart. It is empty below protocol version 11.
	Cluster string `json:"cluster,omitempty"`
}

// manifest is written last, and makes a snapshot exist.
type manifest struct {
	Snapshot
	Archive  string   `json:"archive,omitempty"` // that holds the commits after it
	Contents chunkID  `json:"contents"`
	Packs    []string `json:"packs"`

	name string
}

// contents lists the chunks of a snapshot. It is a chunk itself.
type contents struct {
	Catalog   extract               `json:"catalog"`
	Tables    map[types.OID]extract `json:"tables"`
	Sequences map[types.OID]mark    `json:"sequences"`
}

// mark is the state of a sequence, as setval takes it.
type mark struct {
	Value  int64 `json:"value"`
	Called bool  `json:"called"`
}

// BackupOptions say how to take a snapshot.
type BackupOptions struct {
	// Full stores all chunks again, so that the snapshot shares nothing with earlier ones.
	Full bool
	// Adopt continues the repository of another cluster with this one, as after a disaster. A restore
	// then takes this cluster's snapshots as the latest.
	Adopt bool
	Reporter
}

// Backup takes a snapshot of all databases at a superuser's URL, while clients go on working. It
// continues through failovers and resharding, but fails if it loses its own connections; the next
// backup then reuses what this one has stored.
func (r *Repository) Backup(ctx context.Context, url string, o BackupOptions) (Snapshot, error) {
	s, err := newServer(url, "helios backup", o.Reporter)
	if err != nil {
		return Snapshot{}, err
	}
	if err := s.mayBackUp(ctx, o.Full); err != nil {
		return Snapshot{}, err
	}
	return r.backup(ctx, s, o)
}

func (r *Repository) backup(ctx context.Context, s *server, o BackupOptions) (Snapshot, error) {
	conn, err := s.connect(ctx, "")
	if err != nil {
		return Snapshot{}, err
	}
	defer disconnect(conn) // which drops the pin
	l, err := r.acquire(ctx, backupLock)
	if err != nil {
		return Snapshot{}, err
	}
	defer l.release(ctx)
	if err := awaitPrune(ctx, l, s.reporter); err != nil {
		return Snapshot{}, err
	}
	if err := r.admit(ctx, conn, o.Adopt); err != nil {
		return Snapshot{}, err
	}
	known := chunkIndex{}
	if !o.Full {
		if known, err = r.reusableChunks(ctx); err != nil {
			return Snapshot{}, err
		}
	}
	reader := &snapshotReader{server: s, conn: conn, pin: "backup_snapshot_" + randomID(8), packer: newPacker(r, known)}
	m, err := reader.read(ctx, r)
	if err = cmp.Or(err, l.held()); err != nil {
		return Snapshot{}, err
	}
	return m.Snapshot, r.writeManifest(ctx, &m)
}

func (r *Repository) writeManifest(ctx context.Context, m *manifest) error {
	text, err := json.Marshal(m)
	if err == nil {
		_, err = r.write(ctx, fmt.Sprintf("%s/%016x-%s", snapshotFolder, uint64(m.At), randomID(4)), text)
	}
	return err
}

func awaitPrune(ctx context.Context, l *lock, report *reporter) error {
	for tries := 0; ; tries++ {
		pruning, _, err := l.others(ctx, pruneLock)
		if err != nil || !pruning {
			return err
		}
		if tries == 0 {
			report.notice("waiting for a prune to finish")
		}
		if retry.Sleep(ctx, min(time.Duration(tries+1)*100*time.Millisecond, 2*time.Second)) != nil {
			return ctx.Err()
		}
	}
}

// snapshotReader reads a cluster at a temporary pin, which lasts as long as conn.
type snapshotReader struct {
	*server
	conn   *pgx.Conn
	pin    string
	packer *packer
}

func (s *snapshotReader) read(ctx context.Context, r *Repository) (m manifest, err error) {
	archive, err := r.findArchivePin(ctx, s.conn) // first, so that the archive begins before the snapshot
	if err != nil {
		return m, err
	}
	if !archive.lost {
		m.Archive = archive.id
	}
	if err := s.conn.QueryRow(ctx, "SELECT helios.create_pin($1, 'point', true)", s.pin).Scan(&m.At); err != nil {
		return m, err
	}
	var c contents
	var cat *catalog.Catalog
	if c.Sequences, err = s.readMarks(ctx); err != nil {
		return m, err
	}
	if c.Catalog, cat, err = s.readCatalog(ctx, m.At); err != nil {
		return m, err
	}
	m.Cluster = cat.SystemID()
	if c.Tables, err = s.readTables(ctx, cat); err != nil {
		return m, err
	}
	for _, t := range c.Tables {
		m.Rows, m.Bytes = m.Rows+t.Rows, m.Bytes+t.Bytes
	}
	text, err := json.Marshal(c)
	if err != nil {
		return m, err
	}
	if m.Contents, err = s.packer.add(ctx, text); err != nil {
		return m, err
	}
	m.Packs, m.Written, err = s.packer.flush(ctx)
	return m, err
}

func (s *snapshotReader) readMarks(ctx context.Context) (map[types.OID]mark, error) {
	marks := map[types.OID]mark{}
	var oid uint32
	var m mark
	rows, _ := s.conn.Query(ctx, "SELECT * FROM helios.sequence_positions()") // ForEachRow reports the error
	_, err := pgx.ForEachRow(rows, []any{&oid, &m.Value, &m.Called}, func() error {
		marks[types.OID(oid)] = m
		return nil
	})
	return marks, err
}

func (s *snapshotReader) readCatalog(ctx context.Context, at Point) (extract, *catalog.Catalog, error) {
	stored, cat, err := pinnedCatalog(ctx, s.conn, s.pin, at)
	c := chunker{packer: s.packer}
	for _, row := range stored {
		if err == nil {
			err = c.add(ctx, row.Key, row.Value)
		}
	}
	if err == nil {
		err = c.cut(ctx)
	}
	return c.extract, cat, err
}

func pinnedCatalog(ctx context.Context, conn *pgx.Conn, pin string, at Point) ([]catalog.Change, *catalog.Catalog, error) {
	rows, _ := conn.Query(ctx, "SELECT key, value FROM helios.pin_catalog($1)", pin) // CollectRows reports the error
	stored, err := pgx.CollectRows(rows, pgx.RowToStructByPos[catalog.Change])
	if err != nil {
		return nil, nil, err
	}
	cat, err := catalog.Stored{Version: uint64(at), Rows: stored}.Load()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the catalog; this program may be older than the server: %w", err)
	}
	return stored, cat, nil
}

// isUserTable excludes global unique indexes and shadow tables, which a restore does not need.
func isUserTable(r *catalog.Relation) bool {
	return r.Kind == catalog.KindTable && !r.Hidden && !r.Virtual && !r.Partitioned()
}

// unitRanges divides a table for parallel reading. Each bound also ends a chunk, so the bounds must
// not depend on the shards.
func unitRanges(rel *catalog.Relation, slots int64) [][2]int64 {
	n := int64(1)
	if rel.Placement.Strategy == catalog.Hash && slots >= workers {
		n = workers
	}
	ranges := make([][2]int64, n)
	for i := range n {
		ranges[i] = [2]int64{i * slots / n, (i+1)*slots/n - 1}
	}
	ranges[n-1][1] = math.MaxUint32
	return ranges
}

func (s *snapshotReader) readTables(ctx context.Context, cat *catalog.Catalog) (map[types.OID]extract, error) {
	var slots int64
	if err := s.conn.QueryRow(ctx, "SELECT count(*) FROM helios.slots").Scan(&slots); err != nil {
		return nil, err
	}
	var tasks []task
	parts := map[types.OID][]extract{}
	for rel := range cat.Relations() {
		if !isUserTable(rel) {
			continue
		}
		ranges := unitRanges(rel, slots)
		results := make([]extract, len(ranges))
		parts[rel.OID] = results
		for i, units := range ranges {
			tasks = append(tasks, func(ctx context.Context, conn *pgx.Conn) (err error) {
				results[i], err = s.readRows(ctx, conn, rel, units)
				return err
			})
		}
	}
	s.begin("reading", int64(len(tasks)))
	if err := s.parallel(ctx, "", tasks); err != nil {
		return nil, err
	}
	tables := map[types.OID]extract{}
	for oid, list := range parts {
		var all extract
		for _, part := range list {
			all = extract{append(all.Chunks, part.Chunks...), all.Rows + part.Rows, all.Bytes + part.Bytes}
		}
		tables[oid] = all
	}
	return tables, nil
}

// progressRows is how many rows pass between two reports.
const progressRows = 4096

func (s *snapshotReader) readRows(ctx context.Context, conn *pgx.Conn, rel *catalog.Relation, units [2]int64) (extract, error) {
	ctx, cancel := context.WithCancel(ctx)
	rows, _ := conn.Query(ctx, "SELECT key, value FROM helios.pin_rows($1, $2, $3, $4)", // rows.Err reports the error
		pgx.QueryResultFormats{pgx.BinaryFormatCode}, s.pin, uint32(rel.OID), units[0], units[1])
	defer rows.Close()
	defer cancel() // first, or Close would read the rest of the table after a failure
	c := chunker{packer: s.packer}
	for rows.Next() {
		raw := rows.RawValues()
		if err := c.add(ctx, raw[0], raw[1]); err != nil {
			return extract{}, err
		}
		if c.Rows%progressRows == 0 {
			s.advance(0, progressRows)
		}
	}
	if err := rows.Err(); err != nil {
		return extract{}, fmt.Errorf("read table %q: %w", rel.Name, err)
	}
	s.advance(1, c.Rows%progressRows)
	err := c.cut(ctx)
	return c.extract, err
}

func (r *Repository) readManifest(ctx context.Context, name string) (*manifest, error) {
	text, err := r.read(ctx, name)
	if err != nil {
		return nil, err
	}
	m := &manifest{name: name}
	if json.Unmarshal(text, m) != nil {
		return nil, errCorrupt(name)
	}
	return m, nil
}

// readContents returns the index of a snapshot's packs, and its list of chunks.
func (r *Repository) readContents(ctx context.Context, m *manifest) (index chunkIndex, c contents, err error) {
	if index, err = r.readIndex(ctx, m.Packs, nil); err != nil {
		return nil, c, err
	}
	text, err := r.readChunk(ctx, index, m.Contents)
	if err == nil && json.Unmarshal(text, &c) != nil {
		err = errCorrupt(packName(index[m.Contents].pack))
	}
	return index, c, err
}

// checkPacks returns an error if a pack of the snapshot is missing.
func (r *Repository) checkPacks(ctx context.Context, m *manifest) error {
	sizes, err := r.storedPacks(ctx)
	if i := slices.IndexFunc(m.Packs, func(pack string) bool { return sizes[pack] == 0 }); err == nil && i >= 0 {
		return errMissing(packName(m.Packs[i]))
	}
	return err
}
