//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// composeFile is what these tests read of a file for Docker Compose.
type composeFile struct {
	Services map[string]struct {
		Name        string            `yaml:"container_name"`
		Command     string            `yaml:"command"`
		Ports       []string          `yaml:"ports"`
		Environment map[string]string `yaml:"environment"`
		DependsOn   []string          `yaml:"depends_on"`
		Health      map[string]any    `yaml:"healthcheck"`
	} `yaml:"services"`
}

func readCompose(t *testing.T, name string) (c composeFile) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "deploy", name))
	if err == nil {
		err = yaml.Unmarshal(text, &c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestComposeFile holds the six services of the tutorial to their names and ports (S47, S48, S51).
func TestComposeFile(t *testing.T) {
	c := readCompose(t, "docker-compose.ha-cluster.yml")
	for name, ports := range map[string]string{
		"primary": "15432:5432 15433:5433 18080:8080", "standby-sync": "15442:5432 15443:5433 18081:8080",
		"standby-semisync": "15452:5432 15453:5433 18082:8080", "standby-async": "15462:5432 15463:5433 18084:8080",
		"observer": "18083:8080", "proxy": "15400:5432 19090:9090",
	} {
		s := c.Services[name]
		if got := strings.ReplaceAll(strings.Join(s.Ports, " "), "127.0.0.1:", ""); got != ports || s.Name != "heliosdb-"+name {
			t.Errorf("%s: container %s, ports %s, want %s", name, s.Name, got, ports)
		}
		if asked := s.Health["test"] != nil; asked == (name == "observer") {
			t.Errorf("%s: health is asked for: %v", name, asked)
		}
	}
	if len(c.Services) != 6 {
		t.Errorf("%d services, want 6", len(c.Services))
	}
}
