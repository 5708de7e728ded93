package jsonschema

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

// The prefixes of the URLs of a schema and its references. Nothing is fetched from either.
const (
	strictBase = "registry://schemas/"
	storedBase = "https://json-schema.org/stored/" // the library does not validate this host's documents against a metaschema
)

// rootName differs from the names of all references, whose parentheses are escaped.
const rootName = "(root)"

var (
	knownDraft      = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?$`)
	errDynamicScope = errors.New("a $dynamicAnchor or $recursiveAnchor that is declared more than once is not supported")
)

// loader gives the library the documents of one compilation, in place of its default loader, which reads files.
type loader struct {
	base       string
	references map[string]string
	names      map[string]string // of the references, by URL
	size       size
	anchors    map[string]bool

	hasLaterKeywords bool // a document without $schema has constraints that draft 7 would ignore
	hasDynamicScope  bool // the target of a reference may depend on the path to it
}

func newLoader(references map[string]string, stored bool) *loader {
	l := &loader{
		base: strictBase, references: references, names: map[string]string{}, size: size{targets: map[string]bool{}}, anchors: map[string]bool{},
	}
	if stored {
		l.base = storedBase
	}
	return l
}

func (l *loader) compile(text string, draft *library.Draft) (*library.Schema, error) {
	document, err := l.prepare(text)
	if err != nil {
		return nil, err
	}
	l.locateReferences(resolve(l.base, idOf(document)))
	c := library.NewCompiler()
	c.DefaultDraft(draft)
	c.UseLoader(l)
	patterns := &patternCompiler{compiled: map[string]*pattern{}}
	c.UseRegexpEngine(patterns.compile)
	root := l.base + rootName
	if err := c.AddResource(root, document); err != nil {
		return nil, err
	}
	compiled, err := c.Compile(root)
	if patterns.size > maxPatternSize {
		return nil, errPatternSize
	} else if invalid, ok := errors.AsType[*library.SchemaValidationError](err); ok {
		err = fmt.Errorf("invalid keyword in %s: %w", strings.TrimSuffix(invalid.URL, "#"), firstCause(invalid.Err))
	} else if missing, ok := errors.AsType[*library.LoadURLError](err); ok {
		err = fmt.Errorf("cannot resolve %q: %w", missing.URL, missing.Err)
	}
	if err != nil {
		return nil, errors.New(abbreviate(strings.NewReplacer(root+"#", "#", root, "the schema", l.base, "").Replace(err.Error())))
	}
	return compiled, nil
}

// locateReferences makes each reference available under its $id, and under its name relative to the root.
func (l *loader) locateReferences(rootURL string) {
	for _, name := range sortedKeys(l.references) {
		document, _ := decode(l.references[name]) // Load reports the error
		l.names[resolve(rootURL, idOf(document))], l.names[resolve(rootURL, name)] = name, name
	}
	for name := range l.references {
		l.names[l.urlOf(name)] = name
	}
}

func (l *loader) urlOf(name string) string { return l.base + url.PathEscape(name) }

func idOf(document any) string {
	object, _ := document.(map[string]any)
	id, ok := object["$id"].(string)
	if !ok {
		id, _ = object["id"].(string)
	}
	return strings.TrimSuffix(id, "#")
}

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

// Load implements [library.URLLoader].
func (l *loader) Load(location string) (any, error) {
	name, ok := l.names[location]
	if !ok {
		return nil, errors.New("the schema has no reference of that name")
	}
	return l.prepare(l.references[name])
}

// prepare decodes a document, and checks it against the limits.
func (l *loader) prepare(text string) (any, error) {
	document, err := decode(text)
	if err != nil {
		return nil, err
	}
	root, _ := document.(map[string]any)
	_, declared := root["$schema"].(string)
	err = walk(document, func(key string, value any, pathBytes int) error {
		switch key {
		case "prefixItems", "unevaluatedItems", "unevaluatedProperties", "dependentRequired", "dependentSchemas", "minContains", "maxContains":
			l.hasLaterKeywords = l.hasLaterKeywords || !declared
		case "$dynamicAnchor", "$recursiveAnchor":
			name, _ := value.(string)
			l.hasDynamicScope, l.anchors[name] = l.hasDynamicScope || l.anchors[name], true
		}
		if object, ok := value.(map[string]any); ok {
			l.bindReference(object)
		}
		return l.size.add(key, value, pathBytes)
	})
	if err != nil {
		return nil, err
	}
	(&relaxer{uses: map[string]int{}}).relax(document, l.base)
	return document, nil
}

// bindReference makes a $ref absolute if it is the name of a reference. A name need not be a URL, and no $id changes its meaning.
func (l *loader) bindReference(object map[string]any) {
	target, _ := object["$ref"].(string)
	document, fragment, _ := strings.Cut(target, "#")
	for _, name := range []string{document, target} {
		if _, ok := l.references[name]; ok && document != "" {
			object["$ref"] = l.urlOf(name) + "#" + fragment
		}
	}
}
