package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

const shippedPrometheus = "../../deploy/prometheus"

func TestAlertRules(t *testing.T) {
	longtest.Only(t)
	promtool := tool(t, "promtool")
	for _, args := range []string{"check config prometheus.yml", "test rules alerts_test.yml"} {
		cmd := exec.CommandContext(t.Context(), promtool, strings.Fields(args)...)
		cmd.Dir = shippedPrometheus
		out, err := cmd.CombinedOutput()
		assert.NoError(t, err, "%s", out)
	}
}

// prometheusServer is a running Prometheus.
type prometheusServer struct {
	t       *testing.T
	address string
}

// faster divides the durations in alerting rules by 60: minutes become seconds, and hours become minutes.
func faster(rules string) string {
	return regexp.MustCompile(`(\[|for: |offset )\d+[mh]\b`).ReplaceAllStringFunc(rules, func(s string) string {
		return s[:len(s)-1] + map[byte]string{'m': "s", 'h': "m"}[s[len(s)-1]]
	})
}

// startPrometheus runs Prometheus with the shipped rules, made faster. jobs has the ports of the targets by job.
func startPrometheus(t *testing.T, jobs map[string][]int) *prometheusServer {
	dir, config := t.TempDir(), "global: {scrape_interval: 1s, evaluation_interval: 250ms}\nrule_files: [alerts.yml]\nscrape_configs:\n"
	for job, ports := range jobs {
		config += fmt.Sprintf("- job_name: %s\n  static_configs:\n", job)
		for _, port := range ports {
			config += fmt.Sprintf("  - targets: ['127.0.0.1:%d']\n", port)
		}
	}
	rules, err := os.ReadFile(filepath.Join(shippedPrometheus, "alerts.yml"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(faster(string(rules))), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	port, err := freePorts(1)
	require.NoError(t, err)
	p := &prometheusServer{t, fmt.Sprint("127.0.0.1:", port)}
	cmd := exec.CommandContext(t.Context(), tool(t, "prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--web.listen-address="+p.address, "--scrape.discovery-reload-interval=100ms", "--log.level=warn")
	cmd.Dir, cmd.Stderr = dir, t.Output()
	server, err := harness.StartProcess(cmd, harness.ProcessOptions{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Wait() })
	return p
}

// download returns the body of a successful GET.
func download(t require.TestingT, address string) []byte {
	res, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address)
	require.NoError(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, res.StatusCode, "%s", body)
	return body
}

// eventually waits until check passes.
func (p *prometheusServer) eventually(check func(t *assert.CollectT)) {
	p.t.Helper()
	require.EventuallyWithT(p.t, check, 2*time.Minute, 100*time.Millisecond)
}

// query returns the labels of the series for which an expression has a number now.
func (p *prometheusServer) query(t require.TestingT, expr string) (series []map[string]string) {
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	require.NoError(t, json.Unmarshal(download(t, p.address+"/api/v1/query?query="+url.QueryEscape(expr)), &answer))
	for _, r := range answer.Data.Result {
		if r.Value[1] != "NaN" {
			series = append(series, r.Metric)
		}
	}
	return series
}

// awaitData waits until an expression has a result.
func (p *prometheusServer) awaitData(expr string) {
	p.t.Helper()
	p.eventually(func(t *assert.CollectT) { assert.NotEmpty(t, p.query(t, expr), expr) })
}

// awaitAlert waits until an alert fires with a summary that begins with the given text, and fires for nothing else.
func (p *prometheusServer) awaitAlert(name, summary string) {
	p.t.Helper()
	p.eventually(func(t *assert.CollectT) {
		var answer struct {
			Data struct {
				Alerts []struct {
					State               string
					Labels, Annotations map[string]string
				}
			}
		}
		require.NoError(t, json.Unmarshal(download(t, p.address+"/api/v1/alerts"), &answer))
		var firing []string
		for _, a := range answer.Data.Alerts {
			if a.State == "firing" && a.Labels["alertname"] == name {
				firing = append(firing, a.Annotations["summary"])
			}
		}
		require.Len(t, firing, 1, name)
		assert.Regexp(t, "^"+regexp.QuoteMeta(summary), firing[0])
	})
}

// checkRules checks that Prometheus has evaluated every rule, and without an error.
func (p *prometheusServer) checkRules() {
	rules := string(download(p.t, p.address+"/api/v1/rules"))
	assert.Contains(p.t, rules, `"health":"ok"`)
	assert.NotRegexp(p.t, `"health":"(err|unknown)"`, rules)
}

// checkDashboard waits until every query of the shipped dashboard has data, for the given values of its variables.
func (p *prometheusServer) checkDashboard(job, clients string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	text, err := os.ReadFile("../../deploy/grafana/twothirds.json")
	require.NoError(p.t, err)
	require.NoError(p.t, json.Unmarshal(text, &dashboard))
	require.NotEmpty(p.t, dashboard.Panels)
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			p.awaitData(regexp.MustCompile(`^label_values\((\w+), (\w+)\)$`).ReplaceAllString(v.Query, `$1{$2!=""}`))
		}
	}
	variables := strings.NewReplacer("$job", job, "$clients", clients, "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		assert.Equal(p.t, panel.Type == "row", len(panel.Targets) == 0, panel.Title)
		for _, target := range panel.Targets {
			p.awaitData(variables.Replace(target.Expr))
		}
	}
}
