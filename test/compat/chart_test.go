package compat

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

const (
	chartDir = root + "/deploy/helm/whippet"
	// chartValuesFile is a surface of paths such as "image.tag". Their properties are inDefaults, and the names of accepted valueSamples.
	chartValuesFile = "chart-values.txt"
	inDefaults      = "values.yaml"
	// anchorPath stands for the top-level keys that are reserved for YAML anchors.
	anchorPath = "x-anchor"
)

// valueSamples has a value of each type. Recordings use the names, so a row must not change.
var valueSamples = map[string]any{
	"null": nil, "boolean": true, "number": 1, "empty": "", "digits": "1", "text": "a", "list": []any{}, "map": map[string]any{},
}

// opaqueValues are maps whose keys belong to the default, which may change.
var opaqueValues = []string{"resources.requests", "resources.limits"}

// TestChartValues checks that the Helm chart has every released value, and that its schema accepts the same types there.
func TestChartValues(t *testing.T) {
	t.Parallel()
	current := loadChart(t, chartDir).values()
	eachRelease(t, func(t *testing.T, dir string) {
		old := parseSurface(string(readFile(t, filepath.Join(dir, chartValuesFile))))
		if len(old) == 0 {
			t.Fatal("the baseline is empty")
		}
		for _, missing := range current.lacks(old) {
			t.Errorf("removed or refused: %s", missing)
		}
	})
}

func recordChart(t *testing.T, dir string) {
	writeFile(t, filepath.Join(dir, chartValuesFile), []byte(loadChart(t, chartDir).baseline().String()))
}

type chart struct {
	defaults map[string]any
	schema   *jsonschema.Schema // nil = none
}

func loadChart(t *testing.T, dir string) (c chart) {
	must(t, yaml.Unmarshal(readFile(t, filepath.Join(dir, "values.yaml")), &c.defaults))
	file := filepath.Join(dir, "values.schema.json")
	if exists(t, file) {
		schema, err := jsonschema.NewCompiler().Compile(file)
		must(t, err)
		c.schema = schema
	}
	return c
}

// values lists the paths that the defaults or the schema name, with all types that pass the schema.
func (c chart) values() surface {
	s := surface{}
	addSchemaPaths(s, "", c.schema)
	for path := range flatten("", c.defaults) {
		s[path] = []string{inDefaults}
	}
	if c.schema != nil && c.accepts(anchorPath, valueSamples["map"]) {
		s[anchorPath] = nil
	}
	for path := range s {
		s[path] = append(s[path], c.acceptedTypes(path)...)
	}
	return s
}

// baseline is the part of values that later releases must keep. Where the schema accepts every type, the templates need not, so only
// the default's type is known to work.
func (c chart) baseline() surface {
	s := c.values()
	defaults := flatten("", c.defaults)
	for path := range s {
		if len(c.acceptedTypes(path)) < len(valueSamples) {
			continue
		}
		s[path] = nil
		value, ok := defaults[path]
		if ok {
			s[path] = []string{inDefaults, sampleName(value)}
		}
	}
	return s
}

func (c chart) acceptedTypes(path string) (names []string) {
	for name, sample := range valueSamples {
		if c.accepts(path, sample) {
			names = append(names, name)
		}
	}
	return names
}

// accepts validates a value together with the other defaults, as Helm does.
func (c chart) accepts(path string, value any) bool {
	return c.schema == nil || c.schema.Validate(withValue(c.defaults, path, value)) == nil
}

// withValue returns a copy of values in which a path is set.
func withValue(values map[string]any, path string, value any) map[string]any {
	result := map[string]any{}
	maps.Copy(result, values)
	key, rest, nested := strings.Cut(path, ".")
	children, hasChildren := values[key].(map[string]any)
	switch {
	case nested:
		result[key] = withValue(children, rest, value)
	case hasChildren && sampleName(value) == "map": // Helm merges maps, and the sample is empty
	default:
		result[key] = value
	}
	return result
}

// flatten maps the paths of all values, including those of maps, to the values.
func flatten(prefix string, values map[string]any) map[string]any {
	flat := map[string]any{}
	for key, value := range values {
		flat[prefix+key] = value
		children, ok := value.(map[string]any)
		if ok && !slices.Contains(opaqueValues, prefix+key) {
			maps.Copy(flat, flatten(prefix+key+".", children))
		}
	}
	return flat
}

func addSchemaPaths(s surface, prefix string, schema *jsonschema.Schema) {
	for ; schema != nil; schema = schema.Ref {
		for key, property := range schema.Properties {
			s[prefix+key] = nil
			addSchemaPaths(s, prefix+key+".", property)
		}
	}
}

// sampleName returns the row of valueSamples that stands for a value.
func sampleName(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case []any:
		return "list"
	case map[string]any:
		return "map"
	case string:
		if value == "" {
			return "empty"
		}
		return "text"
	}
	return "number"
}

func TestChartChangesAreReported(t *testing.T) {
	t.Parallel()
	const source = `{nodes: 3, image: {tag: ""}, tolerations: [], resources: {limits: {memory: 1Gi}}}
---
{
	"additionalProperties": false,
	"patternProperties": {"^x-": {}},
	"properties": {
		"nodes": {"type": ["number", "null"]}, "tolerations": {}, "resources": {},
		"image": {"additionalProperties": false, "properties": {"tag": {"type": "string"}}},
		"jobs": {"$ref": "#/$defs/pod"}
	},
	"$defs": {"pod": {"properties": {"affinity": {}}}}
}`
	load := func(t *testing.T, source string) chart {
		dir := t.TempDir()
		defaults, schema, _ := strings.Cut(source, "---")
		writeFile(t, filepath.Join(dir, "values.yaml"), []byte(defaults))
		writeFile(t, filepath.Join(dir, "values.schema.json"), []byte(schema))
		return loadChart(t, dir)
	}
	old := parseSurface(load(t, source).baseline().String())
	for name, c := range map[string]struct{ old, new, want string }{
		"new default":            {"nodes: 3", "nodes: 5", ""},
		"new default resource":   {"memory: 1Gi", "cpu: 1", ""},
		"new value":              {`"affinity": {}`, `"affinity": {}, "labels": {}`, ""},
		"type of the default":    {`"tolerations": {}`, `"tolerations": {"type": "array"}`, ""},
		"another type":           {`"tolerations": {}`, `"tolerations": {"type": "object"}`, "tolerations: list"},
		"fewer types":            {`["number", "null"]`, `"number"`, "nodes: null"},
		"removed from defaults":  {`tag: ""`, "", "image.tag: values.yaml"},
		"removed from schema":    {`"tag":`, `"version":`, "image.tag: text"},
		"removed without values": {`"affinity"`, `"labels"`, "jobs.affinity"},
		"no anchors":             {"^x-", "^y-", anchorPath},
	} {
		t.Run(name, func(t *testing.T) {
			got := load(t, strings.Replace(source, c.old, c.new, 1)).values().lacks(old)
			if c.want == "" && len(got) > 0 || c.want != "" && !slices.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
