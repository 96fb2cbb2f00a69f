package migrate

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/postgres"
)

func TestSilenceLogWarnsWithoutPrivilege(t *testing.T) {
	server, err := pgclient.Parse(postgres.Start(t), "test")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := server.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Run(t.Context(), "CREATE ROLE app; SET ROLE app"); err != nil {
		t.Fatal(err)
	}
	var warning string
	err = silenceLog(t.Context(), conn, func(text string) { warning = text })
	if err != nil || !strings.HasSuffix(warning, "may not set log_min_error_statement") {
		t.Errorf("error %v, warning %q", err, warning)
	}
}
