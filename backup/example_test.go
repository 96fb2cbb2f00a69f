package backup_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/alone"
)

func ExampleRepository() {
	ctx := context.Background()
	url, stop := alone.Start()
	defer stop()
	dir, err := os.MkdirTemp("", "backups")
	check(err)
	defer os.RemoveAll(dir)
	conn, err := pgx.Connect(ctx, url)
	check(err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, "CREATE TABLE notes (id int PRIMARY KEY, body text); INSERT INTO notes VALUES (1, 'keep me')")
	check(err)

	repository, err := backup.Open(ctx, dir, backup.Options{Create: true})
	check(err)
	snapshot, err := repository.Backup(ctx, url, backup.BackupOptions{})
	check(err)
	fmt.Println(snapshot.Rows, "row saved; damage:", repository.Verify(ctx, backup.Reporter{}))

	_, err = conn.Exec(ctx, "DROP TABLE notes")
	check(err)
	_, err = repository.Restore(ctx, url, backup.RestoreOptions{Until: snapshot.At, Table: "notes"})
	check(err)
	var body string
	check(conn.QueryRow(ctx, "SELECT body FROM notes").Scan(&body))
	fmt.Println(body)
	// Output:
	// 1 row saved; damage: <nil>
	// keep me
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
