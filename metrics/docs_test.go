package metrics

import (
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the tables of metrics in docs/metrics.md")

const (
	guide     = "../docs/monitoring.md"
	reference = "../docs/metrics.md"
)

var groups = map[string]*group{"build": buildMetrics, "replica": replicaMetrics, "client": clientMetrics, "gateway": gatewayMetrics, "http": httpMetrics, "certificate": certificateMetrics}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(b)
}

func table(g *group) string {
	var b strings.Builder
	b.WriteString("| Metric | Type | Meaning |\n|---|---|---|\n")
	for _, m := range g.list {
		name := m.name
		if len(m.labels) > 0 {
			name += "{" + strings.Join(m.labels, ",") + "}"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, m.kind, m.help)
	}
	return b.String()
}

func TestTablesOfTheGuide(t *testing.T) {
	text := read(t, reference)
	want := text
	for name, g := range groups {
		place := regexp.MustCompile(`(?s)<!-- ` + name + ` -->\n.*?<!-- end -->`)
		require.Regexp(t, place, want)
		want = place.ReplaceAllLiteralString(want, "<!-- "+name+" -->\n"+table(g)+"<!-- end -->")
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(reference, []byte(want), 0o644))
		return
	}
	assert.Equal(t, want, text, "run go test ./metrics -run Tables -rewrite")
	for _, reason := range viewChangeReasons {
		assert.Contains(t, read(t, guide), "| `"+reason+"` |")
	}
}

// A query of a metric that does not exist is valid, and its alert would never fire.
func TestShippedFilesUseDeclaredMetrics(t *testing.T) {
	declared := make(map[string]bool)
	for _, g := range groups {
		for _, m := range g.list {
			declared[m.name] = true
			declared[m.name+"_bucket"], declared[m.name+"_count"] = m.kind == histogram, m.kind == histogram
		}
	}
	for _, path := range []string{guide, reference, "../deploy/prometheus/alerts.yml", "../deploy/grafana/twothirds.json"} {
		names := regexp.MustCompile(`twothirds_\w+`).FindAllString(read(t, path), -1)
		require.NotEmpty(t, names)
		for _, name := range names {
			adapter := path == reference && strings.HasPrefix(name, "twothirds_abci_") // the module abci tests these
			assert.True(t, declared[name] || adapter, "%s uses %s", path, name)
		}
	}
}

// Thanos is often set up to remove the label replica.
func TestShippedFilesUseReplicaID(t *testing.T) {
	for _, path := range []string{"../deploy/prometheus/alerts.yml", "../deploy/grafana/twothirds.json"} {
		assert.NotRegexp(t, `(labels\.|\{|(by|on) \([\w, ]*)replica\b`, read(t, path))
	}
}

// Each alert has a rule test, and a row in the guide with the same link. Package lint checks the guide's links.
func TestAlertsAreDocumentedAndTested(t *testing.T) {
	text, tests := read(t, guide), read(t, "../deploy/prometheus/alerts_test.yml")
	alerts := regexp.MustCompile(`(?s)- alert: (\w+)\n.*?runbook_url: \S+/docs/(\S+)`).FindAllStringSubmatch(read(t, "../deploy/prometheus/alerts.yml"), -1)
	require.Len(t, alerts, strings.Count(text, "| `Twothirds"))
	for _, a := range alerts {
		name, link := a[1], strings.TrimPrefix(a[2], "monitoring.md")
		assert.Regexp(t, "\\| `"+name+"` \\|.*\\("+regexp.QuoteMeta(link)+`\) \|`, text)
		assert.Regexp(t, "alertname: "+name+`\n.*\n *exp_alerts:`, tests)
	}
}

func TestEveryCauseOfAViewChangeHasAReason(t *testing.T) {
	unknown := core.Left{Cause: math.MaxUint8}.String()
	for cause := range core.Cause(math.MaxUint8) {
		if cause != core.CauseResumed && (core.Left{Cause: cause, Why: &message.Leave{Proof: new(message.Evidence)}}).String() != unknown {
			assert.Contains(t, viewChangeReasons, cause)
		}
	}
}
