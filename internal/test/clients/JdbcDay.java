import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.io.*;
import java.sql.*;
import java.time.*;
import java.util.*;
import org.postgresql.PGConnection;
import org.postgresql.PGStatement;
import org.postgresql.copy.CopyManager;
import org.postgresql.util.PSQLException;
import org.postgresql.util.ServerErrorMessage;

/** One day with JDBC: prepared statements, binary transfer, fetch size, batches, metadata. */
public class JdbcDay {
    static final boolean FOREIGN_KEYS = on("FOREIGN_KEYS"), UNIQUE_KEYS = on("UNIQUE_KEYS");
    static String url;
    static Connection conn;

    static boolean on(String name) { return !Objects.requireNonNullElse(System.getenv(name), "").isEmpty(); }

    static void say(Object... words) {
        StringBuilder line = new StringBuilder();
        for (Object w : words) line.append(line.length() > 0 ? " " : "").append(w instanceof byte[] b ? Arrays.toString(b) : w);
        System.out.println(line);
    }

    interface Work { void run() throws Exception; }

    static void tell(SQLException e) {
        ServerErrorMessage m = e instanceof PSQLException p ? p.getServerErrorMessage() : null;
        if (m == null) say("error", e.getSQLState(), e.getMessage().lines().findFirst().orElse(""));
        else say("error", e.getSQLState(), m.getSeverity(), m.getTable(), m.getColumn(), m.getConstraint(), "|", m.getMessage(), "|", m.getDetail(), "|", m.getPosition());
    }

    static void refused(Work work) throws Exception {
        try {
            work.run();
            say("no error");
        } catch (SQLException e) {
            tell(e);
        }
    }

    static void run(String sql) throws SQLException {
        try (Statement s = conn.createStatement()) { s.execute(sql); }
    }

    /** Prints all rows, with the columns that are named, or all. */
    static void show(ResultSet rows, String... columns) throws SQLException {
        ResultSetMetaData md = rows.getMetaData();
        while (rows.next()) {
            List<Object> line = new ArrayList<>(List.of("  row"));
            if (columns.length > 0) for (String c : columns) line.add(c + "=" + rows.getObject(c));
            else for (int i = 1; i <= md.getColumnCount(); i++) line.add(rows.getObject(i));
            say(line.toArray());
        }
        rows.close();
    }

    static void schema() throws Exception {
        DatabaseMetaData md = conn.getMetaData();
        say("connected", md.getDatabaseProductName(), md.getDatabaseMajorVersion(), conn.getAutoCommit(), conn.getTransactionIsolation(), conn.isValid(5));
        run("CREATE TABLE customer (id serial PRIMARY KEY, name varchar(40) NOT NULL, email text " + (UNIQUE_KEYS ? "UNIQUE" : "")
            + ", born date, credit numeric(12,2) NOT NULL DEFAULT 0 CHECK (credit >= 0), tags text[], extra jsonb, key uuid, photo bytea,"
            + " seen timestamptz, at timestamp, hour time, score float8, half real, small smallint, big bigint, ok boolean, parts int[])");
        run("COMMENT ON TABLE customer IS 'who buys'; COMMENT ON COLUMN customer.name IS 'as on the bill'");
        run("CREATE TABLE purchase (customer int NOT NULL " + (FOREIGN_KEYS ? "CONSTRAINT buyer REFERENCES customer ON DELETE CASCADE" : "")
            + ", line int, what text, amount numeric(10,2), PRIMARY KEY (customer, line))");
        run("CREATE INDEX by_what ON purchase (what, amount DESC)");
        run("CREATE VIEW totals AS SELECT customer, count(*) AS n FROM purchase GROUP BY customer");
    }

    static void crud() throws Exception {
        String insert = "INSERT INTO customer (name, email, born, credit, tags, extra, key, photo, seen, at, hour, score, half, small, big, ok, parts)"
            + " VALUES (?, ?, ?, ?, ?, ?::jsonb, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
        try (PreparedStatement s = conn.prepareStatement(insert, Statement.RETURN_GENERATED_KEYS)) {
            ParameterMetaData pm = s.getParameterMetaData();
            for (int i = 1; i <= pm.getParameterCount(); i++) say("parameter", i, pm.getParameterTypeName(i));
            s.setString(1, "O'Hara");
            s.setString(2, "ann@example.com");
            s.setObject(3, LocalDate.of(1990, 2, 3));
            s.setBigDecimal(4, new BigDecimal("12.50"));
            s.setArray(5, conn.createArrayOf("text", new Object[] {"a", "b\"c", null}));
            s.setString(6, "{\"k\": [1, null]}");
            s.setObject(7, new UUID(0, 7));
            s.setBytes(8, new byte[] {0, -1, 39, 92});
            s.setObject(9, OffsetDateTime.of(2026, 1, 2, 3, 4, 5, 600000, ZoneOffset.UTC));
            s.setObject(10, LocalDateTime.of(2026, 1, 2, 3, 4));
            s.setObject(11, LocalTime.of(23, 59, 59));
            s.setDouble(12, 1e-7);
            s.setFloat(13, 0.5f);
            s.setShort(14, (short) -3);
            s.setLong(15, 1L << 62);
            s.setBoolean(16, true);
            s.setObject(17, new int[] {1, -2});
            say("inserted", s.executeUpdate());
            show(s.getGeneratedKeys(), "id", "name", "credit");
        }
        try (PreparedStatement s = conn.prepareStatement("INSERT INTO customer (name) VALUES (?)", new String[] {"id"})) {
            for (String name : List.of("bob", "cy")) {
                s.setString(1, name);
                s.executeUpdate();
                show(s.getGeneratedKeys());
            }
        }
        try (PreparedStatement s = conn.prepareStatement("SELECT * FROM customer WHERE id = ?")) {
            s.unwrap(PGStatement.class).setPrepareThreshold(3);
            for (int round = 1; round <= 5; round++) { // text first, then a server-side statement with binary values
                s.setInt(1, 1);
                try (ResultSet r = s.executeQuery()) {
                    r.next();
                    if (round == 1) {
                        ResultSetMetaData md = r.getMetaData();
                        for (int i = 1; i <= md.getColumnCount(); i++)
                            say("column", md.getColumnName(i), md.getColumnTypeName(i), md.getPrecision(i), md.getScale(i), md.getColumnClassName(i), md.isNullable(i), md.isAutoIncrement(i), md.getTableName(i));
                    }
                    say("read", r.getInt("id"), r.getString("name"), r.getObject("born", LocalDate.class), r.getBigDecimal("credit"), r.getArray("tags"), r.getString("extra"),
                        r.getObject("key"), r.getBytes("photo"), r.getObject("seen", OffsetDateTime.class), r.getObject("at", LocalDateTime.class),
                        r.getObject("hour", LocalTime.class), r.getDouble("score"), r.getFloat("half"), r.getShort("small"), r.getLong("big"), r.getBoolean("ok"),
                        Arrays.toString((Object[]) r.getArray("parts").getArray()));
                }
            }
            say("server side", s.unwrap(PGStatement.class).isUseServerPrepare());
        }
        try (PreparedStatement s = conn.prepareStatement("UPDATE customer SET credit = credit + ? WHERE id = ANY(?)")) {
            s.setInt(1, 1);
            s.setArray(2, conn.createArrayOf("int4", new Integer[] {1, 2}));
            say("updated", s.executeUpdate());
        }
    }

    static void batches() throws Exception {
        conn.setAutoCommit(false);
        try (PreparedStatement s = conn.prepareStatement("INSERT INTO purchase (customer, line, what, amount) VALUES (?, ?, ?, ?)")) {
            for (int n = 0; n < 20; n++) {
                s.setInt(1, 1 + n % 2);
                s.setInt(2, n);
                s.setString(3, "thing " + n);
                s.setBigDecimal(4, BigDecimal.valueOf(n, 1));
                s.addBatch();
            }
            say("batch", Arrays.toString(s.executeBatch()));
        }
        try (Statement s = conn.createStatement()) {
            s.addBatch("UPDATE purchase SET amount = amount * 2 WHERE line < 5");
            s.addBatch("DELETE FROM purchase WHERE line = 19");
            say("batch", Arrays.toString(s.executeBatch()));
        }
        conn.commit();
        try (PreparedStatement s = conn.prepareStatement("INSERT INTO purchase VALUES (?, 100)", Statement.RETURN_GENERATED_KEYS)) {
            for (int customer : new int[] {1, 2}) {
                s.setInt(1, customer);
                s.addBatch();
            }
            say("batch", Arrays.toString(s.executeBatch()));
            show(s.getGeneratedKeys());
        }
        try (PreparedStatement s = conn.prepareStatement("INSERT INTO purchase VALUES (?, 101)")) {
            for (int customer : new int[] {1, 2, 2, 3}) {
                s.setInt(1, customer);
                s.addBatch();
            }
            s.executeBatch();
        } catch (BatchUpdateException e) {
            say("batch", Arrays.toString(e.getUpdateCounts()), e.getSQLState());
        }
        conn.rollback();
        conn.setAutoCommit(true);
    }

    static void fetching() throws Exception {
        conn.setAutoCommit(false);
        try (PreparedStatement s = conn.prepareStatement("SELECT i, 'row ' || i FROM generate_series(1, ?) i")) {
            s.setFetchSize(7);
            for (int round = 0; round < 6; round++) {
                s.setInt(1, 40);
                long sum = 0;
                try (ResultSet r = s.executeQuery()) {
                    while (r.next()) {
                        sum += r.getInt(1);
                        if (r.getInt(1) == 9) try (Statement other = conn.createStatement(); ResultSet one = other.executeQuery("SELECT 1")) { one.next(); }
                    }
                }
                say("fetched", sum);
            }
            s.setMaxRows(3);
            s.setInt(1, 40);
            int n = 0;
            try (ResultSet r = s.executeQuery()) { while (r.next()) n++; }
            say("max rows", n);
        }
        conn.commit();
        try (Statement s = conn.createStatement(ResultSet.TYPE_SCROLL_INSENSITIVE, ResultSet.CONCUR_UPDATABLE);
             ResultSet r = s.executeQuery("SELECT id, name, credit FROM customer ORDER BY id")) {
            r.last();
            say("last", r.getRow(), r.getString("name"));
            r.updateString("name", "cyd");
            r.updateRow();
            r.moveToInsertRow();
            r.updateInt("id", 50);
            r.updateString("name", "dan");
            r.updateInt("credit", 5);
            r.insertRow();
            r.absolute(2);
            r.refreshRow();
            say("second", r.getString("name"), r.getBigDecimal("credit"));
        }
        try (Statement s = conn.createStatement(); ResultSet r = s.executeQuery("SELECT id, name FROM customer ORDER BY id")) { show(r); }
        conn.commit();
        conn.setAutoCommit(true);
    }

    static void transactions() throws Exception {
        conn.setAutoCommit(false);
        run("UPDATE customer SET credit = 99");
        Savepoint one = conn.setSavepoint("one");
        run("DELETE FROM purchase");
        conn.rollback(one);
        refused(() -> run("SELECT 1/0"));
        refused(() -> run("SELECT 1"));
        conn.rollback(one);
        conn.releaseSavepoint(one);
        try (Statement s = conn.createStatement(); ResultSet r = s.executeQuery("SELECT sum(credit), (SELECT count(*) FROM purchase) FROM customer")) { show(r); }
        conn.rollback();
        try (Statement s = conn.createStatement(); ResultSet r = s.executeQuery("SELECT sum(credit) FROM customer")) { show(r); }
        conn.commit();
        conn.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
        conn.setReadOnly(true);
        try (Statement s = conn.createStatement(); ResultSet r = s.executeQuery("SHOW transaction_isolation")) { show(r); }
        refused(() -> run("DELETE FROM purchase"));
        conn.rollback();
        conn.setReadOnly(false);
        conn.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        conn.setAutoCommit(true);
    }

    static void errors() throws Exception {
        refused(() -> run("INSERT INTO purchase VALUES (1, 0)"));
        if (UNIQUE_KEYS) refused(() -> run("INSERT INTO customer (name, email) VALUES ('x', 'ann@example.com')"));
        if (FOREIGN_KEYS) refused(() -> run("INSERT INTO purchase VALUES (99, 0)"));
        refused(() -> run("INSERT INTO customer (credit) VALUES (1)"));
        refused(() -> run("UPDATE customer SET credit = -1 WHERE id = 2"));
        refused(() -> run("SELECT * FROM nowhere"));
        refused(() -> run("SELECT nothing FROM customer"));
        refused(() -> run("SELEC 1"));
        try (PreparedStatement s = conn.prepareStatement("SELECT ?::int")) {
            s.setString(1, "x");
            refused(s::executeQuery);
        }
        try (PreparedStatement s = conn.prepareStatement("SELECT * FROM customer WHERE id = ?")) {
            s.setString(1, "1");
            refused(s::executeQuery);
        }
        try (Statement s = conn.createStatement()) {
            s.setQueryTimeout(1);
            refused(() -> s.execute("SELECT pg_sleep(60)"));
        }
        try (Statement s = conn.createStatement()) {
            s.execute("DROP TABLE IF EXISTS nothing_here");
            say("warning", s.getWarnings().getSQLState(), s.getWarnings().getMessage());
        }
    }

    static void statements() throws Exception {
        try (Statement s = conn.createStatement()) {
            boolean rows = s.execute("SELECT 1; UPDATE customer SET ok = true WHERE id = 1; SELECT 2");
            for (int n = 0; n < 4; n++) {
                say("result", rows, s.getUpdateCount());
                rows = s.getMoreResults();
            }
        }
        try (PreparedStatement s = conn.prepareStatement("SELECT * FROM purchase WHERE customer = 1 AND line = 0")) {
            s.unwrap(PGStatement.class).setPrepareThreshold(1);
            for (int n = 0; n < 2; n++) try (ResultSet r = s.executeQuery()) { say("columns", r.getMetaData().getColumnCount()); }
            run("DROP VIEW totals; ALTER TABLE purchase ADD COLUMN more int");
            try (ResultSet r = s.executeQuery()) { say("columns", r.getMetaData().getColumnCount()); }
        }
        run("CREATE VIEW totals AS SELECT customer, count(*) AS n FROM purchase GROUP BY customer");
        try (CallableStatement s = conn.prepareCall("{? = call upper(?)}")) {
            s.registerOutParameter(1, Types.VARCHAR);
            s.setString(2, "abc");
            s.execute();
            say("called", s.getString(1));
        }
        try (Statement s = conn.createStatement(); ResultSet r = s.executeQuery("SELECT {fn concat('a', 'b')}, {d '2026-01-02'}, {fn now()} IS NOT NULL")) { show(r); }
        try (PreparedStatement s = conn.prepareStatement("SELECT ? ?? ?, ?::jsonb ?? ?")) {
            s.setString(1, "{}");
            s.setString(2, "x");
            s.setString(3, "{\"x\": 1}");
            s.setString(4, "x");
            refused(() -> show(s.executeQuery()));
        }
        conn.setClientInfo("ApplicationName", "day");
        say("info", conn.getClientInfo("ApplicationName"), conn.getSchema(), conn.unwrap(PGConnection.class).getParameterStatus("application_name"));
    }

    static void copies() throws Exception {
        CopyManager copy = conn.unwrap(PGConnection.class).getCopyAPI();
        say("copied in", copy.copyIn("COPY purchase (customer, line, what) FROM STDIN", new StringReader("1\t200\ta\\tb\n1\t201\t\\N\n")));
        StringWriter out = new StringWriter();
        say("copied out", copy.copyOut("COPY (SELECT line, what FROM purchase WHERE line >= 200 ORDER BY line) TO STDOUT CSV", out), out);
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        copy.copyOut("COPY (SELECT line FROM purchase WHERE line >= 200 ORDER BY line) TO STDOUT BINARY", bytes);
        say("binary", bytes.toByteArray());
        refused(() -> copy.copyIn("COPY purchase (customer, line) FROM STDIN", new StringReader("1\tx\n")));
        say("alive", conn.isValid(5));
    }

    static void metadata() throws Exception {
        DatabaseMetaData md = conn.getMetaData();
        String schema = conn.getSchema();
        show(md.getTables(null, schema, "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE", "REMARKS");
        show(md.getColumns(null, schema, "%", "%"), "TABLE_NAME", "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS", "NULLABLE", "COLUMN_DEF",
            "ORDINAL_POSITION", "REMARKS", "IS_AUTOINCREMENT", "IS_GENERATEDCOLUMN");
        for (String table : List.of("customer", "purchase")) {
            show(md.getPrimaryKeys(null, schema, table), "TABLE_NAME", "COLUMN_NAME", "KEY_SEQ", "PK_NAME");
            show(md.getIndexInfo(null, schema, table, false, true), "NON_UNIQUE", "INDEX_NAME", "TYPE", "ORDINAL_POSITION", "COLUMN_NAME", "ASC_OR_DESC");
            show(md.getImportedKeys(null, schema, table), "PKTABLE_NAME", "PKCOLUMN_NAME", "FKTABLE_NAME", "FKCOLUMN_NAME", "DELETE_RULE", "FK_NAME", "PK_NAME", "DEFERRABILITY");
            show(md.getExportedKeys(null, schema, table), "PKTABLE_NAME", "FKTABLE_NAME", "FK_NAME");
            show(md.getBestRowIdentifier(null, schema, table, DatabaseMetaData.bestRowSession, true), "COLUMN_NAME", "TYPE_NAME");
        }
        try (ResultSet r = md.getSchemas(null, schema)) { say("schema", r.next()); }
        try (ResultSet r = md.getTypeInfo()) {
            Set<String> names = new TreeSet<>();
            while (r.next()) if (!r.getString("TYPE_NAME").startsWith("_")) names.add(r.getString("TYPE_NAME"));
            say("types", names.containsAll(List.of("int4", "text", "jsonb", "timestamptz", "uuid", "numeric")));
        }
        show(md.getTableTypes());
        show(md.getColumns(null, schema, "totals", "%"), "COLUMN_NAME", "TYPE_NAME");
        try (ResultSet r = md.getTablePrivileges(null, schema, "purchase")) {
            Set<String> rights = new TreeSet<>();
            while (r.next()) rights.add(r.getString("PRIVILEGE"));
            say("privileges", rights);
        }
        show(md.getProcedures(null, schema, "%"));
        show(md.getFunctions(null, "pg_catalog", "btrim"), "FUNCTION_NAME");
        say("limits", md.getMaxColumnNameLength(), md.getIdentifierQuoteString(), md.supportsBatchUpdates(), md.getUserName().isEmpty(), md.getSQLKeywords().contains("analyze"));
    }

    static void vectors() throws Exception {
        run("CREATE TABLE item (id bigint PRIMARY KEY, place vector(3))");
        try (PreparedStatement s = conn.prepareStatement("INSERT INTO item VALUES (?, ?::vector)")) {
            for (int n = 1; n <= 40; n++) {
                s.setLong(1, n);
                s.setString(2, "[" + n + "," + n % 5 + ",1]");
                s.addBatch();
            }
            say("batch", s.executeBatch().length);
        }
        try (PreparedStatement s = conn.prepareStatement("SELECT id, place, place <-> ?::vector AS distance FROM item ORDER BY place <-> ?::vector, id LIMIT 3")) {
            s.unwrap(PGStatement.class).setPrepareThreshold(1);
            for (int n = 0; n < 2; n++) {
                s.setString(1, "[7,2,1]");
                s.setString(2, "[7,2,1]");
                show(s.executeQuery());
            }
        }
        show(conn.getMetaData().getColumns(null, conn.getSchema(), "item", "%"), "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME");
    }

    public static void main(String[] args) throws Exception {
        java.net.URI uri = java.net.URI.create(args[0]);
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        String[] user = uri.getUserInfo().split(":", 2);
        url = "jdbc:postgresql://" + uri.getHost() + ":" + uri.getPort() + uri.getPath() + "?" + uri.getRawQuery();
        conn = DriverManager.getConnection(url, user[0], user.length > 1 ? user[1] : "");
        if (args[1].equals("vector")) {
            vectors();
            return;
        }
        Map<String, Work> parts = new LinkedHashMap<>();
        parts.put("schema", JdbcDay::schema);
        parts.put("crud", JdbcDay::crud);
        parts.put("batches", JdbcDay::batches);
        parts.put("fetching", JdbcDay::fetching);
        parts.put("transactions", JdbcDay::transactions);
        parts.put("errors", JdbcDay::errors);
        parts.put("statements", JdbcDay::statements);
        parts.put("copies", JdbcDay::copies);
        parts.put("metadata", JdbcDay::metadata);
        for (var part : parts.entrySet()) {
            say("#", part.getKey());
            part.getValue().run();
        }
        conn.close();
    }
}
