package node

import (
	"os"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
)

func TestMain(m *testing.M) { os.Exit(sample.Main(m)) }
