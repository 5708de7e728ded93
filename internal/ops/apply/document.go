package apply

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// The library's decoder takes quadratic time in the number of tables, ignores the case of keys, and keeps no positions. So this file
// builds a tree from the library's parser.

// document is the text of a file, with the first error that was found in it.
type document struct {
	text []byte
	err  error
}

// node is a table, an array or a scalar. The accessors record an error in the document and return a zero value, so a caller checks once.
type node struct {
	doc    *document
	parent *node
	key    string // empty for an element of an array
	offset int    // of the key

	kind     unstable.Kind // Table, Array, or that of a scalar
	text     string
	children []*node          // in the order of the file
	byKey    map[string]*node // the children of a table
	defined  bool             // the table has had its header or its braces
	known    []string         // the keys that were asked for
}

// maxSeparators bounds the number of keys and values, each of which takes hundreds of bytes. The library builds a whole array before it
// returns, so the text is counted instead, with its strings and comments. 2,000 topics and 10,000 ACLs need about 150,000.
const maxSeparators = 1_000_000

func countSeparators(text []byte) (n int) {
	for _, separator := range []byte(",.=[") {
		n += bytes.Count(text, []byte{separator})
	}
	return n
}

// parseDocument returns the root table.
func parseDocument(text []byte) (*node, error) {
	if countSeparators(text) > maxSeparators {
		return nil, fmt.Errorf("the file has too many values (over %d commas, dots, equals signs and brackets): split it", maxSeparators)
	}
	root := &node{doc: &document{text: text}, kind: unstable.Table}
	var p unstable.Parser
	p.Reset(text)
	for table := root; root.doc.err == nil && p.NextExpression(); {
		if e := p.Expression(); e.Kind == unstable.KeyValue {
			table.define(e.Key()).assign(e.Value())
		} else {
			table = root.openTable(e)
		}
	}
	if syntax, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		line := root.doc.lineAt(int(p.Range(syntax.Highlight).Offset))
		return nil, fmt.Errorf("line %d: invalid TOML: %s", line, syntax.Message)
	}
	return root, cmp.Or(p.Error(), root.doc.err)
}

func (d *document) lineAt(offset int) int { return 1 + bytes.Count(d.text[:offset], []byte("\n")) }

// maxKeyParts exceeds the depth of any valid key, and bounds that of the tree.
const maxKeyParts = 8

// define returns the node of a dotted key, whose kind is Invalid if it is new.
func (n *node) define(key unstable.Iterator) *node {
	for parts := 1; n.doc.err == nil && key.Next(); parts++ {
		switch {
		case parts > maxKeyParts:
			n.failf("the key has too many dots")
		case n.kind == unstable.Invalid:
			n.kind = unstable.Table
		case n.kind == unstable.ArrayTable:
			n = n.children[len(n.children)-1]
		}
		name, offset := string(key.Node().Data), int(key.Node().Raw.Offset)
		if n.kind != unstable.Table {
			n.doc.failAt(offset, n.path()+" is defined twice")
		}
		if n.byKey == nil {
			n.byKey = map[string]*node{}
		}
		if n.byKey[name] == nil {
			n.byKey[name] = n.add(name, offset)
		}
		n = n.byKey[name]
		if key.IsLast() {
			n.offset = offset
		}
	}
	return n
}

func (n *node) add(key string, offset int) *node {
	child := &node{doc: n.doc, parent: n, key: key, offset: offset}
	n.children = append(n.children, child)
	return child
}

// openTable returns the table that a header begins.
func (n *node) openTable(header *unstable.Node) *node {
	table := n.define(header.Key())
	switch {
	case table.defined, table.kind != unstable.Invalid && table.kind != header.Kind:
		table.failf("defined twice")
	case header.Kind == unstable.ArrayTable:
		table.kind = unstable.ArrayTable
		table = table.add("", table.offset)
	}
	table.kind = unstable.Table
	table.defined = true
	return table
}

func (n *node) assign(value *unstable.Node) {
	if n.kind != unstable.Invalid {
		n.failf("defined twice")
	}
	n.kind = value.Kind
	switch value.Kind {
	case unstable.InlineTable:
		n.kind = unstable.Table
		n.defined = true
		for pairs := value.Children(); pairs.Next(); {
			n.define(pairs.Node().Key()).assign(pairs.Node().Value())
		}
	case unstable.Array:
		for elements := value.Children(); elements.Next(); {
			n.add("", cmp.Or(int(elements.Node().Raw.Offset), n.offset)).assign(elements.Node())
		}
	case unstable.Integer, unstable.Float:
		n.text = strings.ReplaceAll(string(value.Data), "_", "")
	default:
		n.text = string(value.Data)
	}
}

func (d *document) failAt(offset int, problem string) {
	if d.err == nil {
		d.err = fmt.Errorf("line %d: %s", d.lineAt(offset), problem)
	}
}

func (n *node) failf(format string, args ...any) {
	if n.doc.err == nil {
		n.doc.failAt(n.offset, n.path()+": "+fmt.Sprintf(format, args...))
	}
}

// check records err, unless it is nil.
func (n *node) check(err error) {
	if err != nil {
		n.failf("%v", err)
	}
}

// path returns the dotted key of the node, or of its array.
func (n *node) path() string {
	var parts []string
	for ; n.parent != nil; n = n.parent {
		switch {
		case n.parent.kind != unstable.Table:
		case n.key == "" || len(n.key) > 100 || strings.ContainsAny(n.key, ". \n"):
			parts = append(parts, fmt.Sprintf("%.100q", n.key))
		default:
			parts = append(parts, n.key)
		}
	}
	slices.Reverse(parts)
	return strings.Join(parts, ".")
}

const quoteDots = `put a name that has a dot in quotes, as in "%s.%s"`

// entries returns the children of a table whose keys the user chooses. n may be nil.
func (n *node) entries() []*node {
	if n == nil {
		return nil
	}
	if n.kind != unstable.Table {
		n.failf("expected a table of names")
		return nil
	}
	return n.children
}

// field returns the value of a key of a table, or nil. Further keys are synonyms.
func (n *node) field(keys ...string) (value *node) {
	n.known = append(n.known, keys...)
	for _, key := range keys {
		if other := n.byKey[key]; other != nil && value != nil {
			other.failf("the same setting as %s: give only one", value.key)
		} else if other != nil {
			value = other
		}
	}
	return value
}

// refuseOtherKeys checks that n is a table, and has only the keys that field was called with.
func (n *node) refuseOtherKeys() {
	if n.kind != unstable.Table {
		n.failf("expected a table with the keys %s", strings.Join(n.known, ", "))
		return
	}
	for _, child := range n.children {
		switch {
		case slices.Contains(n.known, child.key):
		case child.kind == unstable.Table && n.key != "":
			child.failf("unknown key: use one of %s, or "+quoteDots, strings.Join(n.known, ", "), n.key, child.key)
		default:
			child.failf("unknown key: use one of %s", strings.Join(n.known, ", "))
		}
	}
}

// elements returns the elements of an array. Any other value stands for an array of one. n may be nil.
func (n *node) elements() []*node {
	switch {
	case n == nil:
		return nil
	case n.kind == unstable.Array, n.kind == unstable.ArrayTable:
		return n.children
	}
	return []*node{n}
}

// scalar returns a string, number or boolean as the text of a flag. n may be nil.
func (n *node) scalar() string {
	switch {
	case n == nil:
		return ""
	case n.kind == unstable.Table && len(n.children) > 0:
		n.failf("expected a single value: "+quoteDots, n.key, n.children[0].key)
	case n.kind == unstable.Table, n.kind == unstable.Array, n.kind == unstable.ArrayTable:
		n.failf("expected a single value")
	}
	return n.text
}

// names returns a string, or those of an array. n may be nil.
func (n *node) names() (names []string) {
	for _, e := range n.elements() {
		if e.kind != unstable.String {
			e.failf("expected a string in quotes, or a list of them")
		}
		names = append(names, e.text)
	}
	return names
}

// optional parses a scalar. It returns nil if n is nil.
func optional[T any](n *node, parse func(string) (T, error)) *T {
	if n == nil {
		return nil
	}
	value, err := parse(n.scalar())
	n.check(err)
	return &value
}

// orZero is optional with the zero value in place of nil.
func orZero[T any](n *node, parse func(string) (T, error)) T {
	return *cmp.Or(optional(n, parse), new(T))
}
