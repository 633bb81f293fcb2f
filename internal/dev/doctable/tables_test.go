package doctable_test

import (
	"cmp"
	"go/ast"
	"go/types"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

const (
	configuration = root + "docs/configuration.md"
	monitoring    = root + "docs/monitoring.md"
	status        = root + "docs/status.md"
)

func TestTablesOfSettings(t *testing.T) {
	setup, genesis := parse(t, "internal/server/setup"), parse(t, "internal/base/genesis")
	doctable.Check(t, configuration, "genesis.toml", settings(genesis, "File"))
	doctable.Check(t, configuration, "genesis.toml member", settings(genesis, "Member"))
	doctable.Check(t, configuration, "node.toml", settings(setup, "NodeFile"))
	doctable.Check(t, configuration, "addresses.toml", settings(setup, "overriddenMember"))
	doctable.Check(t, configuration, "gateway.toml", settings(parse(t, "cmd/twothirds"), "gatewayFile"))
}

// lastSentence matches a comment whose last sentence gives the default.
var lastSentence = regexp.MustCompile(`^(.*) (?:Default: (.*)|(Required.*))\.$`)

// settings has a row for each field of a file's struct. Without a comment, the field's comment tag describes it.
func settings(s *source, typeName string) doctable.Table {
	table := doctable.Table{{"Key", "Meaning", "Default"}}
	for _, f := range s.fields(typeName) {
		require.NotNil(s.t, f.Tag, "%v needs a tag", f.Names)
		tag := reflect.StructTag(firstString(f.Tag))
		key, _, _ := strings.Cut(tag.Get("toml"), ",")
		meaning, omitted := s.comment(f, tag.Get("comment")), cmp.Or(tag.Get("default"), "None")
		if types.ExprString(f.Type) == "bool" {
			omitted = "`false`"
		}
		if m := lastSentence.FindStringSubmatch(meaning); m != nil {
			meaning, omitted = m[1], m[2]+m[3]
		}
		table.Add(code(key), meaning, omitted)
	}
	return table
}

func TestTablesOfProblems(t *testing.T) {
	s, table := parse(t, "internal/base/measure"), doctable.Table{{"Kind", "Meaning and remedy"}}
	constants := s.constants("ProblemKind")
	for kind := range measure.ProblemKinds {
		table.Add(code(kind.String()), s.comment(constants[kind]))
	}
	doctable.Check(t, status, "problems", table)
}

func TestTablesOfStates(t *testing.T) {
	s, table := parse(t, "internal/server/overview"), doctable.Table{{"State", "Meaning"}}
	for _, c := range s.constants("State") {
		table.Add(code(firstString(c)), s.comment(c))
	}
	doctable.Check(t, status, "states", table)
}

func TestTablesOfConditions(t *testing.T) {
	s, table := parse(t, "pbft/core"), doctable.Table{{"Condition", "Meaning"}}
	for i, c := range s.constants("Condition") {
		table.Add(code(core.Condition(i).String()), s.comment(c))
	}
	require.Regexp(t, `^condition-\d+$`, core.Condition(len(table)-1).String(), "a condition has a name but no constant")
	doctable.Check(t, status, "conditions", table)
}

func TestTablesOfChecks(t *testing.T) {
	replica := checks(parse(t, "admin"), "Check")
	doctable.Check(t, status, "checks", replica)
	doctable.Check(t, status, "checks of the Redis gateway", checks(parse(t, "cmd/twothirds"), "Check of the Redis gateway"))
	doctable.Check(t, status, "checks of the HTTP gateway", checks(parse(t, "httpgateway"), "Check of the HTTP gateway"))

	// The table has the checks that a replica serves, in their order.
	answer := httptest.NewRecorder()
	admin.New(admin.Config{Replica: func() *pbft.Replica { return nil }}).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz?verbose", nil))
	served := regexp.MustCompile(`(?m)^\[.\](\S+)`).FindAllStringSubmatch(answer.Body.String(), -1)
	require.Len(t, served, len(replica)-1)
	for i, m := range served {
		require.Equal(t, code(m[1]), replica[1+i][0])
	}
}

// checks has a row for each element of a []Check.
func checks(s *source, title string) doctable.Table {
	table := doctable.Table{{title, "Fails if"}}
	for _, node := range s.nodes {
		list, ok := node.(*ast.CompositeLit)
		if !ok {
			continue
		}
		if slice, ok := list.Type.(*ast.ArrayType); ok && nameOf(slice.Elt) == "Check" {
			for _, check := range list.Elts {
				table.Add(code(firstString(check)), s.comment(check))
			}
		}
	}
	return table
}

func TestTablesOfStatusKeys(t *testing.T) {
	table := doctable.Table{{"Key", "Meaning"}}
	addKeys(&table, parse(t, "internal/server/statuspage"), reflect.TypeFor[statuspage.Report](), "")
	doctable.Check(t, status, "keys", table)
}

// addKeys adds a row for each JSON key in a type, at any depth.
func addKeys(table *doctable.Table, s *source, typ reflect.Type, prefix string) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct {
		return
	}
	fields := s.fields(typ.Name())
	require.Len(s.t, fields, typ.NumField(), "declare each field of %v on its own line", typ)
	for i, f := range fields {
		key, options, _ := strings.Cut(typ.Field(i).Tag.Get("json"), ",")
		cell := code(prefix + key)
		if strings.Contains(options, "omit") {
			cell += `\*`
		}
		table.Add(cell, s.comment(f))
		addKeys(table, s, typ.Field(i).Type, prefix+key+".")
	}
}

func TestTablesOfViewChanges(t *testing.T) {
	s, table := parse(t, "metrics"), doctable.Table{{"Reason", "Meaning"}}
	for _, node := range s.nodes {
		if spec, ok := node.(*ast.ValueSpec); ok && spec.Names[0].Name == "viewChangeReasons" {
			for _, reason := range spec.Values[0].(*ast.CompositeLit).Elts {
				table.Add(code(firstString(reason)), s.comment(reason))
			}
		}
	}
	doctable.Check(t, monitoring, "reasons", table)
}

// placeholder matches the template of a label or of the value in an annotation.
var placeholder = regexp.MustCompile(`\{\{ \$(?:labels\.)?(\w+)[^}]*\}\}`)

func TestTablesOfAlerts(t *testing.T) {
	rules, err := os.ReadFile(root + "deploy/prometheus/alerts.yml")
	require.NoError(t, err)
	table := doctable.Table{{"Alert", "Severity", "Summary"}}
	for _, rule := range strings.Split(string(rules), "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		find := func(pattern string) string {
			m := regexp.MustCompile(`(?m)^ +` + pattern + `$`).FindStringSubmatch(rule)
			require.NotNil(t, m, "the alert %s needs a line that matches %s", name, pattern)
			return m[1]
		}
		link := strings.Replace(find(`runbook_url: \S+/docs/(\S+)`), "monitoring.md#", "#", 1)
		table.Add("["+code(name)+"]("+link+")", find(`severity: (\w+)`), placeholder.ReplaceAllString(find(`summary: '(.*)'`), "{$1}"))
	}
	doctable.Check(t, monitoring, "alerts", table)
}
