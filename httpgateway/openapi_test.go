package httpgateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
)

var api, _ = jsonschema.UnmarshalJSON(bytes.NewReader(description))

// described returns a part of the description, or nil. It follows references.
func described(keys ...string) any {
	at := api
	for _, key := range keys {
		object, _ := at.(map[string]any)
		at = object[key]
		if object, _ := at.(map[string]any); object["$ref"] != nil {
			at = described(strings.Split(object["$ref"].(string), "/")[1:]...)
		}
	}
	return at
}

type reply struct {
	problem
	Text          string
	Base64, Proof []byte
	Unproven      string `json:"proof_error"`

	res  *http.Response
	body string
}

// decode checks JSON against a schema, which must also name all of its keys.
func decode(t *testing.T, schema any, text string) (r reply) {
	t.Helper()
	c := jsonschema.NewCompiler()
	require.NoError(t, c.AddResource("schema.json", schema))
	var value map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &value))
	require.NoError(t, c.MustCompile("schema.json").Validate(value))
	if known := schema.(map[string]any)["properties"]; known != nil {
		for key := range value {
			require.Contains(t, known, key)
		}
	}
	require.NoError(t, json.Unmarshal([]byte(text), &r))
	return r
}

// conforming reads a response and checks it against the description. The responses of all tests pass through it.
func conforming(t *testing.T, route string, res *http.Response) (r reply) {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	route, _, _ = strings.Cut(route, "?")
	method, target, _ := strings.Cut(strings.ToLower(route), " ")
	media, _, _ := strings.Cut(res.Header.Get("Content-Type"), ";")
	schema := described("components", "schemas", "Problem")
	if described("paths", target, method) != nil {
		status := fmt.Sprint(res.StatusCode)
		if described("paths", target, method, "responses", status) == nil {
			status = status[:1] + "XX"
		}
		schema = described("paths", target, method, "responses", status, "content", media, "schema")
		require.NotNil(t, schema, "%s: %s with %s is not described: %s", route, res.Status, media, body)
	}
	if strings.HasSuffix(media, "json") {
		r = decode(t, schema, string(body))
	}
	if media == problemMedia {
		require.Equal(t, res.StatusCode, r.Status)
	}
	r.res, r.body = res, string(body)
	return r
}

func TestRoutesAreDescribed(t *testing.T) {
	for target, route := range routes {
		method := strings.ToLower(route.method)
		require.NotNil(t, described("paths", target, method), target)
		var names []string
		params, _ := described("paths", target, method, "parameters").([]any)
		for _, p := range params {
			if p := p.(map[string]any); p["in"] == "query" {
				names = append(names, p["name"].(string))
			}
		}
		require.Equal(t, route.params, names)
	}
}

func TestProblemsAreListed(t *testing.T) {
	var want []string
	for _, name := range described("components", "schemas", "Problem", "properties", "type", "enum").([]any) {
		want = append(want, path.Base(name.(string)))
	}
	text, err := os.ReadFile("problem.go")
	require.NoError(t, err)
	var got []string
	for _, m := range regexp.MustCompile(`kind\("(.+?)"`).FindAllSubmatch(text, -1) {
		got = append(got, string(m[1]))
	}
	require.Equal(t, want, got)
}
