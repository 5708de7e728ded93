package schemas

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// parsed reads the body of a request for the subject "s".
func (r *registry) parsed(body string) Request {
	r.t.Helper()
	q := Request{Subject: "s"}
	body = strings.NewReplacer("INT", `"schema":"\"int\""`, "LONG", `"schema":"\"long\""`, "STRING", `"schema":"\"string\""`).Replace(body)
	if err := json.Unmarshal([]byte("{"+body+"}"), &q); err != nil {
		r.t.Fatal(err)
	}
	return q
}

// post registers a request, and returns the version's number with its contract, or the error's code.
func (r *registry) post(body string) string {
	r.t.Helper()
	v, err := r.try(r.parsed(body))
	if err != nil {
		return fmt.Sprint(CodeOf(err))
	}
	return strings.TrimSpace(fmt.Sprint(v.Number, " ", v.Metadata+v.RuleSet))
}

// find returns the number of the version that a lookup finds, or 0.
func (r *registry) find(body string) int32 {
	r.t.Helper()
	v, _ := r.Lookup(r.t.Context(), r.parsed(body), Live)
	return v.Number
}

func TestRequestInheritsMetadataAndRules(t *testing.T) {
	const (
		owner = `{"properties":{"owner":"shop"}}`
		rules = `{"domainRules":[{"disabled":false,"kind":"TRANSFORM","mode":"WRITEREAD","name":"r","type":"CEL"}]}`
	)
	r := replayed(t, "")
	want(t, r.post(`INT,"metadata":`+owner), "1 "+owner)
	want(t, r.find(`INT`), 1)
	want(t, r.post(`INT,"metadata":null`), "1 "+owner)
	want(t, r.find(`INT,"metadata":{}`), 0)
	want(t, r.post(`"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]}`), "2 "+owner+rules)
	want(t, r.find(`INT`), 2)
	want(t, r.find(`INT,"metadata":`+owner+`,"ruleSet":`+rules), 2)
	want(t, r.post(`LONG`), "3 "+owner+rules)
	want(t, r.post(`LONG,"metadata":{}`), "4 {}"+rules)
	want(t, r.post(`LONG,"ruleSet":{"domainRules":[]}`), "5 {}")
	want(t, r.post(``), InvalidSchema)
}

func TestRequestPrefersAnInheritedObjectToAnEmptyOne(t *testing.T) {
	r := replayed(t, "")
	want(t, r.post(`INT,"metadata":{"tags":null}`), "1 {}")
	want(t, r.find(`INT`), 1)
	r.post(`"metadata":{"properties":{"k":"v"}}`)
	want(t, r.find(`INT`), 2)
	want(t, r.find(`INT,"metadata":{}`), 1)
}

func TestEmptyObjectClearsWhatAnEarlierVersionLacked(t *testing.T) {
	for field, value := range map[string]string{
		`"metadata":`: `{"properties":{"owner":"shop"}}`, `"ruleSet":`: `{"domainRules":[{"name":"r","type":"CEL"}]}`,
	} {
		r := replayed(t, "")
		r.post(`INT`)
		r.post(`INT,` + field + value)
		want(t, r.post(`INT,`+field+`{}`), "3")
		want(t, r.post(`INT,`+field+`{}`), "3")
		want(t, r.post(`LONG`), "4")
		r.post(`LONG,` + field + value)
		want(t, r.post(`INT,`+field+`{}`), "3") // an earlier schema clears nothing
	}
}

func TestMalformedContractIsRefused(t *testing.T) {
	r := replayed(t, "")
	for _, rules := range []string{
		`[{"name":"r","type":"CEL","kind":"condition"}]`, `[{"name":"r","type":"CEL","tags":"PII"}]`, `[{"name":"r","type":"CEL","params":[]}]`,
		`[{"name":"r","type":"CEL","mode":"write"}]`, `["r"]`, `{"name":"r","type":"CEL"}`,
	} {
		want(t, r.post(`INT,"ruleSet":{"domainRules":`+rules+`}`), InvalidRuleSet)
	}
	for _, metadata := range []string{`{"tags":["PII"]}`, `{"tags":{"a":"PII"}}`, `{"properties":{"a":["b"]}}`, `{"sensitive":"a"}`} {
		want(t, r.post(`INT,"metadata":`+metadata), InvalidSchema)
		want(t, CodeOf(r.configure("s", `{"defaultMetadata":`+metadata+`}`)), InvalidSchema)
	}
	want(t, r.post(`INT,"metadata":{"properties":{"a":1,"b":null},"tags":null},"ruleSet":{"domainRules":[]}`), `1 {"properties":{"a":"1"}}{}`)
}

func TestVersionPropertyFollowsTheVersion(t *testing.T) {
	metadata := func(version int) string {
		return fmt.Sprintf(`{"properties":{"confluent:version":"%d","k":"v"}}`, version)
	}
	r := replayed(t, "")
	want(t, r.post(`INT,"metadata":`+metadata(-1)), "1 "+metadata(1))
	want(t, r.post(`INT`), "1 "+metadata(1))
	want(t, r.post(`LONG`), "2 "+metadata(2))
	want(t, r.find(`INT`), 1)
	want(t, r.find(`INT,"metadata":{"properties":{"k":"v"}}`), 1)
	want(t, r.find(`INT,"metadata":`+metadata(1)), 1)
	want(t, r.find(`INT,"metadata":`+metadata(2)), 0)
}

func TestConfigSuppliesMetadataAndRules(t *testing.T) {
	r := replayed(t, "")
	want(t, r.post(`INT`), "1")
	want(t, r.configure(Global, `{"defaultMetadata":{"properties":{"a":"default","b":"default"},"sensitive":["b"]},
		"overrideMetadata":{"properties":{"c":"override"}}}`), nil)
	want(t, r.find(`INT`), 1)
	const merged = `2 {"properties":{"a":"own","b":"default","c":"override"},"sensitive":["a","b"]}`
	want(t, r.post(`INT,"metadata":{"properties":{"a":"own","c":"own"},"sensitive":["a"]}`), merged)
	want(t, r.post(`INT`), merged)

	want(t, r.configure("s", `{"defaultRuleSet":{"domainRules":[{"name":"x","type":"A"},{"name":"y","type":"A"}]}}`), nil)
	v, err := r.try(r.parsed(`INT,"metadata":{},"ruleSet":{"domainRules":[{"name":"x","type":"B"}]}`))
	want(t, err, nil)
	want(t, v.Metadata, "{}") // a subject with a config of its own has none of the registry's defaults
	var rules []any
	for _, rule := range rulesOf(v.RuleSet.members()) {
		rules = append(rules, rule["name"], rule["type"])
	}
	want(t, rules, "[y A x B]")

	want(t, r.configure("s", `{"defaultRuleSet":null}`), nil)
	want(t, codeOf(r.OwnConfig("s")), ConfigNotFound)
}

func TestCompatibilityGroup(t *testing.T) {
	r := replayed(t, "")
	want(t, r.configure("s", `{"compatibilityGroup":"major"}`), nil)
	want(t, r.post(`INT`), "1")
	want(t, r.post(`STRING`), Incompatible)
	want(t, r.post(`STRING,"metadata":{"properties":{"major":2}}`), `2 {"properties":{"major":"2"}}`)
	want(t, r.post(`LONG`), Incompatible)
	want(t, r.post(`LONG,"metadata":{}`), "3 {}")
}

func TestValidationOfNewSchemasCanBeTurnedOff(t *testing.T) {
	r := replayed(t, "")
	q := request("s", `{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}`)
	want(t, codeOf(r.try(q)), InvalidSchema)
	want(t, r.configure(Global, `{"validateNewSchemas":false}`), nil)
	want(t, codeOf(r.try(request("s", `"unknown"`))), InvalidSchema)
	want(t, codeOf(r.try(q)), 0)
}

func TestInvalidConfigs(t *testing.T) {
	r := replayed(t, "")
	for fields, cause := range map[string]string{
		`{"alias":7}`: "wrong type", `{"alias":":.other:s"}`: "invalid alias", `{"defaultMetadata":"x"}`: "wrong type",
		`{"normalize":"yes"}`: "wrong type", `{"validateFields":true}`: "unsupported", `{"validateFields":false}`: "empty",
	} {
		if err := r.configure("s", fields); CodeOf(err) != InvalidConfig || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: %v", fields, err)
		}
	}
	want(t, r.configure(Global, `{"alias":"s"}`), "only a subject can be an alias")
	want(t, CodeOf(r.configure("s", `{"overrideRuleSet":{"migrationRules":[{"name":"r","type":"T","mode":"READ"}]}}`)), InvalidRuleSet)
	want(t, CodeOf(r.configure("s", `{"defaultRuleSet":{"domainRules":[{"name":"r","type":"A"},{"name":"r","type":"B"}]}}`)), InvalidRuleSet)
	want(t, r.configure("s", `{"alias":"","compatibility":"FULL"}`), nil)
}

func TestInlinedAvroFindsTheVersionWithReferences(t *testing.T) {
	const fixed = `{"type":"fixed","name":"a.F","size":1}`
	r := replayed(t, "")
	r.register("f", fixed)
	for _, root := range []string{`{"type":"record","name":"a.R","fields":[{"name":"f","type":%s}]}`, `["null",%s]`, `%s`} {
		id := r.register(root, fmt.Sprintf(root, `"a.F"`), Reference{"a.F", "f", 1})
		inlined := request(root, fmt.Sprintf(root, fixed))
		v, err := r.Lookup(t.Context(), inlined, Live)
		if err != nil || v.ID != id || r.register(root, inlined.Text) != id {
			t.Errorf("%s: found %+v (%v), want id %d", root, v, err, id)
		}
		inlined.Text = strings.Replace(inlined.Text, `"size":1`, `"size":2`, 1)
		want(t, codeOf(r.Lookup(t.Context(), inlined, Live)), SchemaNotFound)
	}
}

func TestLookupPrefersTheSameText(t *testing.T) {
	r := replayed(t, `{"keytype":"SCHEMA","subject":"s","version":1} {"id":1,"schema":"\"int\""}
		{"keytype":"SCHEMA","subject":"s","version":2} {"id":2,"schema":"{\"type\":\"int\"}"}`)
	want(t, r.find(`INT`), 1)
}

func TestMetadataWithOnlyAVersionCountsAsAbsent(t *testing.T) {
	r := replayed(t, "")
	r.post(`INT,"metadata":{"properties":{"confluent:version":"1"}}`)
	r.post(`INT,"metadata":{"properties":{"owner":"shop"}}`)
	want(t, r.find(`INT`), 1)
}

func TestAliasNeverChangesWhatAReferenceMeans(t *testing.T) {
	r := replayed(t, "")
	r.register("f", `{"type":"fixed","name":"F","size":1}`)
	r.register("user", `["F"]`, Reference{"F", "f", 1})
	want(t, CodeOf(r.configure("f", `{"alias":"other"}`)), InvalidConfig)
	r.register("g", `{"type":"fixed","name":"G","size":1}`)
	want(t, r.configure("g", `{"alias":"f"}`), nil)
	want(t, codeOf(r.try(request("late", `["G"]`, Reference{"G", "g", 1}))), InvalidSchema)
}

func TestImportRefusesHarmfulReferences(t *testing.T) {
	r := replayed(t, "")
	want(t, r.commit(r.SetMode(Global, Import, false)), nil)
	imported := func(subject string, id int32, references ...Reference) Code {
		q := request(subject, `"int"`, references...)
		q.ID = id
		return codeOf(r.try(q))
	}
	want(t, imported("a", 1, Reference{"b", "b", Latest}), InvalidSchema)
	want(t, imported("a", 1, make([]Reference, 100_000)...), TooLarge)
	want(t, imported("a", 1, Reference{"b", "b", 1}), 0)
	want(t, imported("b", 2, Reference{"a", "a", 1}), InvalidSchema)
	want(t, imported("c", 3, Reference{"a", "a", Latest}, Reference{"b", "b", 1}), 0)
	want(t, r.ids[3].References, "[{a a 1} {b b 1}]")
}
