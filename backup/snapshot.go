package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/sql/catalog"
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
	Archive string `json:"archive,omitempty"` // that holds the commits after it
	// Format 1 has WholeLists, and format 2 has Contents. A reader of format 1 would take paged lists for empty
	// tables, so it must not find them.
	Format     int      `json:"format,omitempty"`
	WholeLists chunkID  `json:"contents,omitzero"`
	Contents   chunkID  `json:"pagedContents,omitzero"`
	Packs      []string `json:"packs"`
	Slots      int      `json:"slots,omitempty"` // of the cluster; 0 if unknown

	name string
}

const snapshotFormat = 2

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
// continues through failovers, resharding and lost connections. If it fails, the next backup reuses
// what this one has stored.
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
	main, err := s.open(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	defer main.close()
	l, err := r.acquire(ctx, backupLock)
	if err != nil {
		return Snapshot{}, err
	}
	defer l.release(ctx)
	if err := awaitPrune(ctx, l, s.reporter); err != nil {
		return Snapshot{}, err
	}
	if err := main.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { return r.admit(ctx, conn, o.Adopt) }); err != nil {
		return Snapshot{}, err
	}
	known := &chunkIndex{}
	if !o.Full {
		if known, err = r.reusableChunks(ctx); err != nil {
			return Snapshot{}, err
		}
	}
	defer known.close()
	reader := &snapshotReader{server: s, main: main, packer: newPacker(r, known)}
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

// snapshotReader reads a cluster at a temporary pin.
type snapshotReader struct {
	*server
	main   *session
	pin    *snapshotPin
	packer *packer
}

func (s *snapshotReader) read(ctx context.Context, r *Repository) (m manifest, err error) {
	err = s.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { // first, so that the archive begins before the snapshot
		archive, err := r.findArchivePin(ctx, conn)
		if !archive.lost {
			m.Archive = archive.id
		}
		return err
	})
	if err != nil {
		return m, err
	}
	if s.pin, err = pinPresent(ctx, s.main); err != nil {
		return m, err
	}
	defer s.pin.release(ctx, s.main)
	var c contents
	var cat *catalog.Catalog
	var slots int64
	err = s.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		if c.Sequences, err = readMarks(ctx, conn); err != nil {
			return err
		}
		if c.Catalog, cat, err = s.readCatalog(ctx, conn); err != nil {
			return err
		}
		return conn.QueryRow(ctx, "SELECT count(*) FROM helios.slots").Scan(&slots)
	})
	if err != nil {
		return m, err
	}
	m.Format, m.At, m.Cluster, m.Slots = snapshotFormat, s.pin.at, cat.SystemID(), int(slots)
	if c.Tables, err = s.readTables(ctx, cat, slots); err != nil {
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

func readMarks(ctx context.Context, conn *pgx.Conn) (map[types.OID]mark, error) {
	marks := map[types.OID]mark{}
	var oid uint32
	var m mark
	rows, _ := conn.Query(ctx, "SELECT * FROM helios.sequence_positions()") // ForEachRow reports the error
	_, err := pgx.ForEachRow(rows, []any{&oid, &m.Value, &m.Called}, func() error {
		marks[types.OID(oid)] = m
		return nil
	})
	return marks, err
}

func (s *snapshotReader) readCatalog(ctx context.Context, conn *pgx.Conn) (rows extract, cat *catalog.Catalog, err error) {
	stored, cat, err := pinnedCatalog(ctx, conn, s.pin.name, s.pin.at)
	c := chunker{packer: s.packer}
	for _, row := range stored {
		if err == nil {
			err = c.add(ctx, 0, row.Key, row.Value)
		}
	}
	if err == nil {
		rows, err = c.finish(ctx)
	}
	return rows, cat, err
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

func (s *snapshotReader) readTables(ctx context.Context, cat *catalog.Catalog, slots int64) (map[types.OID]extract, error) {
	var readers []*rangeReader
	var tasks []task
	for rel := range cat.Relations() {
		if !isUserTable(rel) {
			continue
		}
		for _, units := range unitRanges(rel, slots) {
			r := &rangeReader{snapshotReader: s, rel: rel, unit: uint32(units[0]), lastUnit: uint32(units[1]), chunks: chunker{packer: s.packer}}
			readers, tasks = append(readers, r), append(tasks, r.readRest)
		}
	}
	s.begin("reading", int64(len(tasks)))
	if err := s.parallel(ctx, "", taskList(tasks)); err != nil {
		return nil, err
	}
	tables := map[types.OID]extract{}
	for _, r := range readers {
		all := tables[r.rel.OID]
		all.append(r.result)
		tables[r.rel.OID] = all
	}
	return tables, nil
}

// rangeReader stores the rows of a table in a range of units.
type rangeReader struct {
	*snapshotReader
	rel      *catalog.Relation
	unit     uint32 // of the last row that was read, or else the first of the range
	key      []byte // of that row
	lastUnit uint32
	chunks   chunker
	result   extract
}

// progressRows is how many rows pass between two reports.
const progressRows = 4096

// readRest reads the rows after the last one that it has read, and so continues after a lost connection.
func (r *rangeReader) readRest(ctx context.Context, conn *pgx.Conn) (err error) {
	call, args := "helios.pin_rows($1, $2, $3, $4)", []any{pgx.QueryResultFormats{pgx.BinaryFormatCode}}
	if args = append(args, r.pin.name, uint32(r.rel.OID), int64(r.unit), int64(r.lastUnit)); r.chunks.Rows > 0 {
		call, args = "helios.pin_rows($1, $2, $3, $4, $5)", append(args, append(slices.Clone(r.key), 0))
	}
	ctx, cancel := context.WithCancel(ctx)
	rows, _ := conn.Query(ctx, "SELECT unit, key, value FROM "+call, args...) // rows.Err reports the error
	defer rows.Close()
	defer cancel() // first, or Close would read the rest of the table after a failure
	for rows.Next() {
		raw := rows.RawValues()
		r.unit, r.key = uint32(binary.BigEndian.Uint64(raw[0])), append(r.key[:0], raw[1]...)
		if err := r.chunks.add(ctx, r.unit, r.key, raw[2]); err != nil {
			return err
		}
		if r.chunks.Rows%progressRows == 0 {
			r.advance(0, progressRows)
		}
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("read table %q: %w", r.rel.Name, err)
	}
	r.advance(1, r.chunks.Rows%progressRows)
	r.result, err = r.chunks.finish(ctx)
	return err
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
	if m.Format > snapshotFormat {
		return nil, fmt.Errorf("%s has format %d, but this version of Helios reads only formats up to %d", name, m.Format, snapshotFormat)
	}
	return m, nil
}

// readContents returns the index of a snapshot's packs, which the caller closes, and the lists of its chunks.
func (r *Repository) readContents(ctx context.Context, m *manifest) (index *chunkIndex, c contents, err error) {
	reader, id := *r, m.Contents
	if m.Format < snapshotFormat {
		id = m.WholeLists
		if reader.codec, err = r.codec.forWholeLists(); err != nil {
			return nil, c, err
		}
	}
	if index, err = r.readIndex(ctx, m.Packs, nil); err != nil {
		return nil, c, err
	}
	text, err := reader.readChunk(ctx, index, id)
	if err == nil && json.Unmarshal(text, &c) != nil {
		err = errCorrupt("chunk " + id.String())
	}
	if err != nil {
		index.close()
		return nil, c, err
	}
	return index, c, nil
}

// checkPacks returns an error if a pack of the snapshot is missing.
func (r *Repository) checkPacks(ctx context.Context, m *manifest) error {
	sizes, err := r.storedPacks(ctx)
	if i := slices.IndexFunc(m.Packs, func(pack string) bool { return sizes[pack] == 0 }); err == nil && i >= 0 {
		return errMissing(packName(m.Packs[i]))
	}
	return err
}
