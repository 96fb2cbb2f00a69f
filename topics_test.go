package helios_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// topicItem matches an item of the list under "# Topics" in a package's doc.go.
var topicItem = regexp.MustCompile(`(?m)^//   - ([a-z]+): \S`)

// TestTopics requires each file of the large packages to be named TOPIC.go or TOPIC_what.go, after a topic
// that the package's overview explains.
func TestTopics(t *testing.T) {
	for _, pkg := range []string{"router", "shard", "internal/shard/storage", "internal/vector/vecindex"} {
		t.Run(pkg, func(t *testing.T) {
			topics := explainedTopics(t, pkg)
			files, err := filepath.Glob(filepath.Join(pkg, "*.go"))
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range files {
				name := strings.TrimSuffix(filepath.Base(file), ".go")
				if topic, _, _ := strings.Cut(name, "_"); needsTopic(filepath.Base(pkg), name) && !topics[topic] {
					t.Errorf("%s: %s/doc.go does not explain the topic %q under # Topics", file, pkg, topic)
				}
			}
		})
	}
}

// needsTopic reports whether a file, named without ".go", must begin with a topic.
func needsTopic(pkg, name string) bool {
	exempt := []string{"doc", pkg, pkg + "_test", "export_test", "example_test", "race_test", "norace_test"}
	return !slices.Contains(exempt, name) && !strings.HasPrefix(name, "seeded")
}

// explainedTopics returns the topics that a package's doc.go lists.
func explainedTopics(t *testing.T, pkg string) map[string]bool {
	doc, err := os.ReadFile(filepath.Join(pkg, "doc.go"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(doc), "\n// # Topics\n")
	if !found {
		t.Fatalf("%s/doc.go has no section # Topics", pkg)
	}
	section, _, _ = strings.Cut(section, "\n// # ")
	topics := map[string]bool{}
	for _, item := range topicItem.FindAllStringSubmatch(section, -1) {
		topics[item[1]] = true
	}
	return topics
}
