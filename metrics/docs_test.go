package metrics

import (
	"math"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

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

func TestTablesOfMetrics(t *testing.T) {
	for name, g := range groups {
		table := doctable.Table{{"Metric", "Type", "Meaning"}}
		for _, m := range g.list {
			labels := ""
			if len(m.labels) > 0 {
				labels = "{" + strings.Join(m.labels, ",") + "}"
			}
			table.Add("`"+m.name+labels+"`", string(m.kind), m.help)
		}
		doctable.Check(t, reference, name, table)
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

// Each alert has a rule test. Package doctable generates the guide's table of alerts, and package lint checks its links.
func TestAlertsAreTested(t *testing.T) {
	tests := read(t, "../deploy/prometheus/alerts_test.yml")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, "../deploy/prometheus/alerts.yml"), -1)
	require.NotEmpty(t, alerts)
	for _, a := range alerts {
		assert.Regexp(t, "alertname: "+a[1]+`\n.*\n *exp_alerts:`, tests)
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
