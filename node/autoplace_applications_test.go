package node

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// shapedApplication is an application that knows nothing of Helios.
type shapedApplication struct {
	name, schema string
	grow         string // makes its first table large
	role         string
	// work has a statement on each line. # stands for a number that is new in each pass, and @ for one from 1 to 200.
	work string
	// placements has the tables, the large one first, each with all that spread its rows evenly or leave them whole.
	placements []placedTable
}

type placedTable struct {
	name    string
	options string // the strategies auto and reference, and shard keys; a vector column has the prefix ~
}

var shapedApplications = []shapedApplication{{
	name: "tenants with policies", role: "member",
	schema: `CREATE TABLE project (id bigint PRIMARY KEY, tenant int NOT NULL, name text, UNIQUE (tenant, id));
		CREATE TABLE task (id bigserial PRIMARY KEY, tenant int NOT NULL, project bigint, state int, body text, FOREIGN KEY (tenant, project) REFERENCES project (tenant, id));
		CREATE INDEX ON task (tenant, project);
		ALTER TABLE project ENABLE ROW LEVEL SECURITY; ALTER TABLE task ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON project USING (tenant = current_setting('app.tenant')::int); CREATE POLICY own ON task USING (tenant = current_setting('app.tenant')::int);
		CREATE ROLE member; GRANT ALL ON project, task, task_id_seq TO member;
		INSERT INTO project SELECT i, i FROM generate_series(1, 200) i; INSERT INTO task (tenant, project, state) SELECT i, i, 0 FROM generate_series(1, 200) i`,
	grow: "INSERT INTO task (tenant, project, state, body) SELECT 1 + i % 200, 1 + i % 200, i % 3, repeat(md5(i::text), 8) FROM generate_series(1, 800) i",
	work: `SELECT set_config('app.tenant', '@', false)
		SELECT name, count(*) FROM task t JOIN project p ON (p.tenant, p.id) = (t.tenant, t.project) GROUP BY name
		SELECT id FROM task WHERE state = 1 ORDER BY id LIMIT 5
		INSERT INTO task (tenant, project, state) VALUES (@, @, 0)
		UPDATE task SET state = 1 WHERE id = @
		UPDATE project SET name = 'n#' WHERE id = @
		UPDATE task SET tenant = @, project = @, state = 1, body = 'saved #' WHERE id = @
		INSERT INTO task VALUES (@, @, @, 1) ON CONFLICT (id) DO UPDATE SET tenant = excluded.tenant, project = excluded.project, state = 1`,
	placements: []placedTable{{"task", "id tenant project"}, {"project", "auto reference id tenant"}},
}, {
	name: "retrieval through a function",
	schema: `CREATE EXTENSION vector; CREATE TABLE document (id bigint PRIMARY KEY, team int NOT NULL, title text);
		CREATE TABLE chunk (id bigserial PRIMARY KEY, team int NOT NULL, document bigint REFERENCES document, body text, embedding vector(3));
		CREATE INDEX ON chunk (team); CREATE INDEX ON chunk USING hnsw (embedding vector_cosine_ops);
		CREATE FUNCTION retrieve(who int, question vector) RETURNS SETOF text LANGUAGE plpgsql STABLE AS $$ BEGIN
			RETURN QUERY SELECT title || body FROM (SELECT * FROM chunk WHERE team = who ORDER BY embedding <=> question LIMIT 3) c JOIN document d ON d.id = c.document;
			END $$;
		INSERT INTO document SELECT i, i, 't' FROM generate_series(1, 200) i; INSERT INTO chunk (team, document, embedding) SELECT i, i, '[1,1,1]' FROM generate_series(1, 200) i`,
	grow: "INSERT INTO chunk (team, document, body, embedding) SELECT 1 + i % 200, 1 + i % 200, repeat(md5(i::text), 8), ARRAY[sin(i), cos(i), 1] FROM generate_series(1, 800) i",
	work: `SELECT * FROM retrieve(@, '[1,0,0.#]') AS layout
		SELECT count(*) FROM retrieve(@, '[0,1,0.#]') AS layout
		INSERT INTO chunk (team, document, body, embedding) VALUES (@, @, 'new', '[1,2,#]')
		UPDATE chunk SET team = @, document = @, body = 'saved #', embedding = '[1,1,1]' WHERE id = @
		INSERT INTO chunk VALUES (@, @, @, 'put #', '[1,1,1]') ON CONFLICT (id) DO UPDATE SET team = excluded.team, document = excluded.document, embedding = excluded.embedding`,
	placements: []placedTable{{"chunk", "id team document ~embedding"}, {"document", "auto reference id team"}},
}, {
	name: "job queue",
	schema: `CREATE TABLE job (id bigint PRIMARY KEY, queue int, finished bool, arguments text);
		CREATE TABLE ready (id bigserial PRIMARY KEY, job bigint NOT NULL UNIQUE REFERENCES job ON DELETE CASCADE, priority int); CREATE INDEX ON ready (priority)`,
	grow: "INSERT INTO job SELECT -i, i % 2, true, repeat(md5(i::text), 8) FROM generate_series(1, 1000) i",
	work: `INSERT INTO job VALUES (#, 1, false)
		INSERT INTO ready (job, priority) VALUES (#, 1)
		DELETE FROM ready WHERE id = (SELECT id FROM ready ORDER BY priority LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING job
		SELECT arguments FROM job WHERE id = # AND queue = 1
		UPDATE job SET id = #, queue = 1, finished = true, arguments = NULL WHERE id = #
		INSERT INTO job VALUES (#, 1, true) ON CONFLICT (id) DO UPDATE SET queue = excluded.queue, finished = excluded.finished`,
	placements: []placedTable{{"job", "id"}, {"ready", "auto reference id job"}},
}, {
	name: "events by time",
	schema: `CREATE TABLE device (id int PRIMARY KEY, site text);
		CREATE TABLE event (id bigserial, day date, device int NOT NULL, kind int, payload text, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
		CREATE TABLE event_1 PARTITION OF event FOR VALUES FROM ('2024-01-01') TO ('2024-02-01');
		CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM ('2024-02-01') TO ('2024-03-01');
		CREATE INDEX ON event (device, day); INSERT INTO device SELECT i, 's' FROM generate_series(1, 200) i`,
	grow: "INSERT INTO event (day, device, kind, payload) SELECT date '2024-01-01' + i % 59, 1 + i % 200, i % 3, repeat(md5(i::text), 8) FROM generate_series(1, 1000) i",
	work: `INSERT INTO event (day, device, kind) VALUES ('2024-02-28', @, 1)
		SELECT count(*) FROM event WHERE device = @ AND day >= '2024-02-01'
		SELECT site, max(day) FROM event e JOIN device d ON d.id = e.device WHERE e.device = @ GROUP BY site
		SELECT kind, count(*) FROM event WHERE day = '2024-02-28' GROUP BY kind
		UPDATE device SET id = @, site = 's#' WHERE id = @
		INSERT INTO device VALUES (@, 'u#') ON CONFLICT (id) DO UPDATE SET site = excluded.site`,
	placements: []placedTable{{"event_1 event_2", "id,day id device"}, {"device", "auto reference id"}},
}, {
	name: "shop",
	schema: `CREATE TABLE product (id int PRIMARY KEY, price int); CREATE TABLE purchase (id bigint PRIMARY KEY, customer int NOT NULL, total int DEFAULT 0);
		CREATE TABLE item (id bigserial PRIMARY KEY, purchase bigint NOT NULL REFERENCES purchase, product int NOT NULL REFERENCES product, note text);
		CREATE INDEX ON purchase (customer); CREATE INDEX ON item (purchase);
		CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			UPDATE purchase SET total = total + (SELECT price FROM product WHERE id = NEW.product) WHERE id = NEW.purchase; RETURN NULL; END $$;
		CREATE TRIGGER add_up AFTER INSERT ON item FOR EACH ROW WHEN (NEW.note IS NULL) EXECUTE FUNCTION add_up();
		INSERT INTO product SELECT i, i FROM generate_series(1, 200) i; INSERT INTO purchase SELECT -i, i FROM generate_series(1, 200) i`,
	grow: "INSERT INTO item (purchase, product, note) SELECT -1 - i % 200, 1 + i % 199, repeat(md5(i::text), 8) FROM generate_series(1, 1000) i",
	work: `SELECT price FROM product WHERE id = @
		INSERT INTO purchase VALUES (#, @)
		INSERT INTO item AS layout (purchase, product) VALUES (#, @)
		SELECT total, price FROM purchase o JOIN item i ON i.purchase = o.id JOIN product p ON p.id = i.product WHERE o.id = #
		SELECT o.id, count(*) FROM purchase o JOIN item i ON i.purchase = o.id WHERE customer = @ GROUP BY o.id
		UPDATE purchase SET customer = @, total = 1 WHERE id = #
		INSERT INTO purchase VALUES (#, @, 2) ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, total = excluded.total`,
	placements: []placedTable{{"item", "id purchase product"}, {"purchase", "auto reference id customer"}, {"product", "auto reference id"}},
}}

// applicationRun is one application on its cluster.
type applicationRun struct {
	shapedApplication
	*pair
	admin, client   *pgx.Conn
	passes, layouts int
}

// pass runs each statement once, and returns their round trips. The alias "layout" differs between layouts,
// because a router remembers the statements that shards have handed back.
func (r *applicationRun) pass() (trips []int64) {
	r.passes++
	fill := strings.NewReplacer("#", strconv.Itoa(r.passes), "@", strconv.Itoa(1+r.passes%200), "layout", fmt.Sprint("layout", r.layouts))
	for text := range strings.Lines(fill.Replace(r.work)) {
		before := r.front.router.Stats().RoundTrips
		mustExec(r.t, r.client, text)
		trips = append(trips, r.front.router.Stats().RoundTrips-before)
	}
	return trips
}

// roundTrips returns those of one pass. It takes the middle of several for each statement, which leaves out what
// is not done for each call: drawing sequence values, renewing the catalog, and background work.
func (r *applicationRun) roundTrips() (sum int64) {
	r.layouts++
	r.pass()
	a, b, c := r.pass(), r.pass(), r.pass()
	for i := range a {
		sum += max(min(a[i], b[i]), min(max(a[i], b[i]), c[i]))
	}
	return sum
}

// fewest tries all placements of some tables, and returns the fewest round trips with their placements.
func (r *applicationRun) fewest(tables []placedTable) (least int64, layout string) {
	if len(tables) == 0 {
		return r.roundTrips(), ""
	}
	for option := range strings.FieldsSeq(tables[0].options) {
		set := "strategy = 'hash', shard_key = '" + option + "'"
		if column, vector := strings.CutPrefix(option, "~"); vector {
			set = "strategy = 'vector', shard_key = '" + column + "'"
		} else if option == "auto" || option == "reference" {
			set = "strategy = '" + option + "'"
		}
		for name := range strings.FieldsSeq(tables[0].name) {
			mustExec(r.t, r.admin, "ALTER TABLE "+name+" SET ("+set+")")
		}
		if trips, rest := r.fewest(tables[1:]); layout == "" || trips < least {
			least, layout = trips, tables[0].name+" "+option+"; "+rest
		}
	}
	return least, layout
}

// TestApplicationsArePlacedWell grows five applications until their tables leave, and compares the round trips of
// their statements with the fewest that any placement gives.
func TestApplicationsArePlacedWell(t *testing.T) {
	t.Parallel()
	for _, app := range shapedApplications {
		t.Run(app.name, func(t *testing.T) { inFakeTime(t, func(t *testing.T) { checkApplication(t, app) }) })
	}
}

func checkApplication(t *testing.T, app shapedApplication) {
	const shards = 3
	r := &applicationRun{shapedApplication: app, pair: newPair(t)}
	r.cells, r.options.slots = time.Second, 64
	r.admin = r.sharded(shards)
	mustExec(t, r.admin, "SET helios.default_strategy = 'auto'; "+app.schema)
	if r.client = r.connect(r.front.addr); app.role != "" {
		mustExec(t, r.client, "SET ROLE "+app.role)
	}
	mustExec(t, r.admin, "CALL helios.set_auto_placement(table_bytes => 150000)")
	for range 30 {
		r.pass()
	}
	mustExec(t, r.admin, app.grow)
	mustExec(t, r.admin, "ANALYZE")
	eventuallyWithin(t, 10*time.Minute, "the moves", func() error {
		if textOf(t, r.admin, "SELECT bool_and(state = 'done') FROM helios.placement_decisions") == "true" {
			return nil
		}
		time.Sleep(time.Second)
		return fmt.Errorf("the decisions are %s", textOf(t, r.admin, decisions))
	})
	mustExec(t, r.admin, "CALL helios.set_auto_placement('pause')")
	time.Sleep(10 * time.Second) // for the old rows to be deleted
	t.Log(textOf(t, r.admin, "SELECT string_agg(concat_ws(' ', table_name, options, reason, candidates), E'\\n') FROM helios.placement_decisions"))
	wantText(t, r.admin, "SELECT count(*) FROM helios.placement_decisions WHERE candidates->0->>'options' = options AND (candidates->0->>'round_trips')::float8 >= 1", "1")

	for table := range strings.FieldsSeq(textOf(t, r.admin, "SELECT string_agg(table_name, ' ') FROM helios.placement_decisions WHERE options ~ 'hash'")) {
		rows := map[int]int{}
		for slot := range strings.FieldsSeq(textOf(t, r.admin, "SELECT string_agg(helios_slot::text, ' ') FROM "+table)) {
			n, _ := strconv.Atoi(slot)
			rows[int(r.front.current.Load().Slots[n].Shard)]++
		}
		if most, all := max(rows[1], rows[2], rows[3]), rows[1]+rows[2]+rows[3]; float64(most) > 1.3*float64(all)/shards {
			t.Errorf("the shards have %v rows of %s", rows, table)
		}
	}
	chosen := r.roundTrips()
	least, layout := r.fewest(app.placements)
	if t.Logf("%d round trips; the fewest of %d placements are %d, with %s", chosen, r.layouts-1, least, layout); float64(chosen) > 1.2*float64(least) {
		t.Error("Helios's choice takes more than 1.2 times the fewest round trips")
	}
}
