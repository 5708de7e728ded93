package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	metaschema      = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?(schema|meta/[a-z-]+)$`)
	errDynamicScope = errors.New("a $dynamicAnchor or $recursiveAnchor that is declared more than once is not supported")
)

// loadedReferences has the references that have been loaded, by name.
type loadedReferences map[string]*document

// retain removes the documents that are not among some references, and those whose nodes lead to them.
func (loaded loadedReferences) retain(references map[string]string) {
	for name, d := range loaded {
		if references[name] != d.text {
			loaded.remove(name)
		}
	}
}

func (loaded loadedReferences) remove(name string) {
	if d := loaded[name]; d != nil {
		delete(loaded, name)
		for user := range d.users {
			loaded.remove(user)
		}
	}
}

// resolver finds the targets of $ref for one schema. It loads each reference when that is first needed.
type resolver struct {
	root       *document
	references map[string]string
	loaded     loadedReferences
	names      map[string]string // of the references, by URL; nil until it is needed
	size       size
}

// target returns the element that a $ref names.
func (r *resolver) target(from element, reference string) (element, error) {
	location, fragment, _ := strings.Cut(reference, "#")
	within := from.resource
	if location != "" {
		var err error
		within, err = r.locate(from, reference, location)
		if err != nil {
			return element{}, fmt.Errorf("%s: cannot resolve %q: %w", from.path(), abbreviate(location), err)
		}
	}
	p, found := within.find(fragment)
	if !found {
		return element{}, fmt.Errorf("%s: %q not found", from.path(), abbreviate(reference))
	}
	d := p.document
	d.users[from.document.name] = true
	if d.nodes[p.pointer] != nil {
		return p, nil
	}
	err := d.index(p) // it may be under an unknown keyword
	p.resource = cmp.Or(d.resources[p.pointer], p.resource)
	return p, err
}

// locate prefers the name of a reference, which need not be a URL, and whose meaning no id changes.
func (r *resolver) locate(from element, reference, location string) (*resource, error) {
	for _, name := range []string{reference, location} {
		if _, ok := r.references[name]; ok {
			return r.load(name)
		}
	}
	absolute := resolve(from.resource.url, location)
	if embedded := from.document.ids[absolute]; embedded != nil {
		return embedded, nil
	}
	if r.names == nil {
		r.indexReferences()
	}
	name := cmp.Or(r.names[absolute], r.names[resolve(baseURL, location)], r.names[resolve(r.rootURL(), location)])
	if name == "" {
		return nil, errNoReference
	}
	return r.load(name)
}

var errNoReference = errors.New("the schema has no reference of that name")

// indexReferences makes each reference available under its id and its name, which may be relative to the id of the root.
func (r *resolver) indexReferences() {
	r.names = map[string]string{}
	rootURL := r.rootURL()
	names := sortedKeys(r.references)
	for _, name := range names {
		if loaded, err := r.load(name); err == nil { // it fails again if it is needed
			r.names[loaded.url] = name
			r.names[resolve(rootURL, declaredID(loaded.root))] = name
		}
	}
	for _, name := range names {
		r.names[resolve(baseURL, name)] = name
		r.names[resolve(rootURL, name)] = name
	}
}

func (r *resolver) rootURL() string { return resolve(baseURL, declaredID(r.root.root)) }

// declaredID returns the id of a document in the spelling of any draft. One that is too long counts as absent.
func declaredID(root element) string {
	id := cmp.Or(root.text("$id"), root.text("id"))
	if len(id) > maxIDBytes {
		return ""
	}
	return strings.TrimSuffix(id, "#")
}

func (r *resolver) load(name string) (*resource, error) {
	if r.loaded[name] == nil {
		value, _, err := decodeFirst(r.references[name])
		if err != nil {
			return nil, err
		}
		d, err := newDocument(name, r.references[name], value, &r.size)
		if err != nil {
			return nil, err
		}
		r.loaded[name] = d
	}
	return r.loaded[name].root.resource, nil
}

// hasDynamicScope reports whether the target of a $dynamicRef or $recursiveRef may depend on the path to it.
func (r *resolver) hasDynamicScope() bool {
	used := []*document{r.root}
	for _, d := range r.loaded {
		if len(d.nodes) > 0 {
			used = append(used, d)
		}
	}
	seen := map[string]bool{}
	for _, d := range used {
		for _, name := range d.dynamicAnchors {
			if seen[name] {
				return true
			}
			seen[name] = true
		}
	}
	return false
}
