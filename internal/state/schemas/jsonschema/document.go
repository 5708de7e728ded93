package jsonschema

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// baseURL is the location of a schema, against which its id and the names of its references resolve. Nothing is fetched from any URL.
const baseURL = "registry://schemas/"

// The drafts are numbered in their order.
const (
	version4    = 4
	version6    = 6
	version7    = 7
	version2019 = 2019
	version2020 = 2020
)

var (
	knownDraft   = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/2019-09/|draft/2020-12/|)schema#?$`)
	draftsByPath = map[string]int{
		"draft-04/": version4, "draft-06/": version6, "draft-07/": version7,
		"draft/2019-09/": version2019, "draft/2020-12/": version2020, "": version2020,
	}
)

// The keywords whose values are subschemas or lists of them, and those whose members are.
var (
	subschemaKeywords = []string{
		"allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains",
		"additionalProperties", "unevaluatedProperties", "propertyNames", "contentSchema",
	}
	namedSubschemaKeywords = []string{"properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas"}
)

// document is the decoded text of a schema or a reference.
type document struct {
	name, text     string // only a reference has a name
	root           element
	resources      map[string]*resource // by pointer
	ids            map[string]*resource // by URL; the first copy of a fragment that is inlined repeatedly
	dynamicAnchors map[string]string    // the names, by pointer
	nodes          map[string]*node     // the converted subschemas, by pointer
	users          map[string]bool      // the references whose nodes lead to these
}

// resource is the root of a document, or a subschema with an id.
type resource struct {
	root    element
	url     string
	draft   int
	anchors map[string]element
}

// element is a value in a document, with its location.
type element struct {
	document *document
	resource *resource // the innermost one
	pointer  string
	value    any
}

func newDocument(name, text string, value any, total *size) (*document, error) {
	draft, err := inspect(value, total)
	if err != nil {
		return nil, err
	}
	d := &document{
		name: name, text: text, resources: map[string]*resource{}, ids: map[string]*resource{}, dynamicAnchors: map[string]string{},
		nodes: map[string]*node{}, users: map[string]bool{},
	}
	enclosing := &resource{url: resolve(baseURL, name), draft: draft}
	err = d.index(element{d, enclosing, "", value})
	d.root = element{d, d.resources[""], "", value}
	return d, err
}

// inspect checks a document against the limits, and returns the draft that applies without a known $schema. That is 7, unless the
// keywords belong to a later one: pydantic writes 2020-12 without declaring it.
func inspect(document any, total *size) (draft int, _ error) {
	var earlier, later bool
	err := walk(document, func(key string, value any, pathBytes int) error {
		switch key {
		case "prefixItems", "unevaluatedItems", "unevaluatedProperties", "dependentRequired", "dependentSchemas", "minContains", "maxContains":
			later = true
		case "items":
			_, isTuple := value.([]any)
			earlier = earlier || isTuple
		}
		return total.add(pathBytes)
	})
	if root, _ := document.(map[string]any); later && !earlier && root["$schema"] == nil {
		return version2020, err
	}
	return version7, err
}

// index finds the resources and anchors in a subschema.
func (d *document) index(p element) error {
	if r := d.resources[p.pointer]; r != nil {
		p.resource = r
	} else if r := newResource(p); r != nil {
		if len(r.url) > len(baseURL)+maxIDBytes {
			return fmt.Errorf("%s: the id has more than %d bytes", p.path(), maxIDBytes)
		}
		p.resource = r
		d.resources[p.pointer] = r
		addIfAbsent(d.ids, r.url, r)
	}
	d.indexAnchors(p)
	for _, sub := range p.subschemas() {
		if err := d.index(sub); err != nil {
			return err
		}
	}
	return nil
}

// newResource returns nil for a subschema that belongs to the enclosing resource.
func newResource(p element) *resource {
	r := resource{root: p, url: p.resource.url, draft: p.resource.draft}
	if match := knownDraft.FindStringSubmatch(p.text("$schema")); match != nil {
		r.draft = draftsByPath[match[1]]
	}
	id, _, _ := strings.Cut(p.id(r.draft), "#")
	if id == "" && p.pointer != "" {
		return nil
	}
	r.url = resolve(r.url, id)
	r.anchors = map[string]element{}
	r.root.resource = &r
	return &r
}

func (d *document) indexAnchors(p element) {
	_, fragment, _ := strings.Cut(p.id(p.resource.draft), "#")
	dynamic := p.text("$dynamicAnchor")
	for _, name := range []string{fragment, p.text("$anchor"), dynamic} {
		if name != "" {
			addIfAbsent(p.resource.anchors, unescape(name), p)
		}
	}
	if dynamic != "" || p.object()["$recursiveAnchor"] == true {
		d.dynamicAnchors[p.pointer] = dynamic
	}
}

func addIfAbsent[V any](m map[string]V, key string, value V) {
	if _, present := m[key]; !present {
		m[key] = value
	}
}

// object returns nil for a value of another type.
func (p element) object() map[string]any {
	object, _ := p.value.(map[string]any)
	return object
}

func (p element) text(key string) string {
	text, _ := p.object()[key].(string)
	return text
}

func (p element) id(draft int) string {
	switch {
	case draft <= version7 && p.text("$ref") != "": // these drafts ignore the siblings of $ref
		return ""
	case draft == version4:
		return p.text("id")
	}
	return p.text("$id")
}

// path describes the element in a message.
func (p element) path() string { return abbreviate(p.document.name + "#" + p.pointer) }

var (
	tokenEscaper   = strings.NewReplacer("~", "~0", "/", "~1")
	tokenUnescaper = strings.NewReplacer("~0", "~", "~1", "/")
)

// child returns a member of an object, or an item of an array.
func (p element) child(key string) (child element, found bool) {
	child = p
	if items, isArray := p.value.([]any); !isArray {
		child.value, found = p.object()[key]
	} else if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(items) {
		key = strconv.Itoa(i)
		child.value = items[i]
		found = true
	}
	if !found {
		return element{}, false
	}
	child.pointer += "/" + tokenEscaper.Replace(key)
	if r := p.document.resources[child.pointer]; r != nil {
		child.resource = r
	}
	return child, true
}

// children returns the items of an array, or the members of an object in the order of their keys.
func (p element) children() (children []element) {
	keys := sortedKeys(p.object())
	items, _ := p.value.([]any)
	for i := range items {
		keys = append(keys, strconv.Itoa(i))
	}
	for _, key := range keys {
		child, _ := p.child(key)
		children = append(children, child)
	}
	return children
}

func (p element) subschemas() (subschemas []element) {
	for _, key := range sortedKeys(p.object()) {
		isDirect := slices.Contains(subschemaKeywords, key)
		if !isDirect && !slices.Contains(namedSubschemaKeywords, key) {
			continue
		}
		if value, _ := p.child(key); isDirect && value.object() != nil {
			subschemas = append(subschemas, value)
		} else {
			subschemas = append(subschemas, value.children()...)
		}
	}
	return subschemas
}

// find returns the target of a URL's fragment. Where the specification finds none, it tries what Confluent's registry accepts.
func (r *resource) find(fragment string) (element, bool) {
	if p, found := r.anchors[unescape(fragment)]; found && fragment[0] != '/' {
		return p, true
	}
	spellings := []string{unescape(fragment), unescape(strings.ReplaceAll(fragment, "+", " "))}
	if name, ok := strings.CutPrefix(spellings[0], "/$defs/"); ok {
		spellings = append(spellings, "/definitions/"+name)
	}
	for _, start := range []element{r.root, r.root.document.root} {
		for _, pointer := range spellings {
			if p, found := start.follow(pointer); found {
				return p, true
			}
		}
	}
	return element{}, false
}

func (p element) follow(pointer string) (_ element, found bool) {
	tokens := strings.Split(pointer, "/")
	found = tokens[0] == ""
	for i := 1; i < len(tokens) && found; i++ {
		p, found = p.child(tokenUnescaper.Replace(tokens[i]))
	}
	return p, found
}

// unescape leaves a text that is not percent-encoded as it is.
func unescape(text string) string {
	if unescaped, err := url.PathUnescape(text); err == nil {
		return unescaped
	}
	return text
}

// resolve leaves a reference that is not a URL as it is.
func resolve(base, reference string) string {
	u, err := url.Parse(base)
	if err == nil {
		u, err = u.Parse(reference)
	}
	if err != nil {
		return reference
	}
	return u.String()
}
