package format

import "slices"

// Limits of the work on Avro schemas. They allow comparing two unions of 2,000 types.
const (
	maxAvroSteps   = 1 << 23
	costlyStep     = 16 // the weight of a step that allocates
	maxAvroNesting = 5 * maxAvroTypes
)

// avroPromotions lists the other types that a reader's type can read.
var avroPromotions = map[string][]string{
	"long": {"int"}, "float": {"int", "long"}, "double": {"int", "long", "float"}, "bytes": {"string"}, "string": {"bytes"},
}

type avroPair struct{ reader, writer *AvroType }

// avroChecker applies Avro's rules of schema resolution. Like Java's checker, it ignores logical types.
type avroChecker struct {
	// results has the pairs of named types. A pair in progress is assumed to be compatible, which ends a recursion.
	results map[avroPair]violations
	// compatible lists the results that may depend on such an assumption, oldest first.
	compatible   []avroPair
	steps, depth int
}

func checkAvro(reader, writer *AvroType) []Violation {
	c := avroChecker{results: map[avroPair]violations{}}
	found := c.check(rootPath, reader, writer)
	if c.steps > maxAvroSteps {
		return []Violation{{rootPath, "TOO_COMPLEX", "the schemas are too complex to compare"}}
	}
	return found
}

// avroMatches reports whether two types, which are not unions, correspond. Their contents may still be incompatible.
func avroMatches(reader, writer *AvroType) bool {
	if reader.Kind != writer.Kind {
		return slices.Contains(avroPromotions[reader.Kind], writer.Kind)
	}
	_, aliased := slices.BinarySearch(reader.aliases, writer.Name)
	return aliased || reader.shortName == writer.shortName
}

func (c *avroChecker) check(path string, reader, writer *AvroType) (found violations) {
	c.depth++
	defer func() { c.depth-- }()
	switch c.steps += costlyStep; {
	case c.steps > maxAvroSteps, reader == writer && reader.imported: // schemas share the types of their common references
	case c.depth > maxAvroNesting:
		c.steps += maxAvroSteps
	case writer.Kind == "union":
		for i := 0; i < len(writer.Branches) && c.steps <= maxAvroSteps; i++ {
			found.add(c.check(path, reader, writer.Branches[i])...)
		}
	case reader.Kind == "union":
		return c.checkBranches(path, reader, writer)
	case !avroMatches(reader, writer) && reader.Kind == writer.Kind:
		found.addf(path, "NAME_MISMATCH", "the reader's %v has no alias for the writer's %v", reader, writer)
	case !avroMatches(reader, writer):
		found.addf(path, "TYPE_MISMATCH", "the reader's %v cannot read the writer's %v", reader, writer)
	case reader.Element != nil:
		return c.check(path, reader.Element, writer.Element)
	case !slices.Contains(avroPrimitives, reader.Kind):
		return c.checkNamed(reader, writer)
	}
	return found
}

// checkBranches looks for a branch of the reader's union that can read the writer's type.
func (c *avroChecker) checkBranches(path string, reader, writer *AvroType) (found violations) {
	c.steps += len(reader.Branches) / costlyStep
	if writer.imported && slices.Contains(reader.Branches, writer) {
		return nil
	}
	for _, branch := range reader.Branches {
		if c.steps++; avroMatches(branch, writer) {
			if found = c.check(path, branch, writer); found == nil {
				return nil
			}
		}
	}
	if found == nil {
		found.addf(path, "MISSING_UNION_BRANCH", "the reader's union has no branch for the writer's %v", writer)
	}
	return found
}

func (c *avroChecker) checkNamed(reader, writer *AvroType) violations {
	pair, earlier := avroPair{reader, writer}, len(c.compatible)
	found, known := c.results[pair]
	if known {
		return found
	}
	c.results[pair], c.compatible = nil, append(c.compatible, pair)
	if reader.Size != writer.Size {
		found.addf(reader.Name, "FIXED_SIZE_MISMATCH", "the reader's size is %d, and the writer's is %d", reader.Size, writer.Size)
	}
	found.add(c.checkSymbols(reader, writer)...)
	for i := 0; i < len(reader.Fields) && c.steps <= maxAvroSteps; i++ {
		c.steps++
		if i >= len(writer.Fields) || !reader.Fields[i].isUnchanged(writer.Fields[i]) {
			found.add(c.checkField(reader.Fields[i], writer)...)
		}
	}
	if found != nil {
		for _, dependent := range c.compatible[earlier:] {
			delete(c.results, dependent)
		}
		c.results[pair], c.compatible = found, c.compatible[:earlier]
		c.steps += costlyStep * len(found)
	}
	return found
}

// isUnchanged recognizes the commonest case quickly: a field that has kept its name and its simple type.
func (f *AvroField) isUnchanged(written *AvroField) bool {
	return f.simpleType != "" && f.simpleType == written.simpleType && f.aliases == nil &&
		len(f.Name) <= maxTypeName && f.Name == written.Name
}

// simpleType spells a type that consists of a few primitives, such as a nullable string. It returns "" for any other.
func (t *AvroType) simpleType() string {
	if t.Name != "" || t.Element != nil || len(t.Branches) > 2 {
		return ""
	}
	spelling := t.Kind
	for _, branch := range t.Branches {
		if !slices.Contains(avroPrimitives, branch.Kind) {
			return ""
		}
		spelling += " " + branch.Kind
	}
	return spelling
}

func (c *avroChecker) checkSymbols(reader, writer *AvroType) (found violations) {
	if reader.hasSymbol(reader.defaultSymbol) {
		return nil
	}
	var missing []string
	for symbol := range writer.Symbols {
		c.steps += len(symbol)
		if _, ok := reader.Symbols[symbol]; !ok {
			missing = append(missing, symbol)
		}
	}
	if slices.Sort(missing); missing != nil {
		found.addf(reader.Name, "MISSING_ENUM_SYMBOLS", "the reader's enum has no default, and lacks the writer's symbols %.100s",
			missing[:min(len(missing), maxViolations)])
	}
	return found
}

func (c *avroChecker) checkField(field *AvroField, writer *AvroType) (found violations) {
	var written []*AvroField
	for _, name := range append([]string{field.Name}, field.aliases...) {
		c.steps += costlyStep + len(name)
		if f := writer.Field(name); f != nil {
			written = append(written, f)
		}
	}
	switch {
	case len(written) == 1:
		return c.check(field.path, field.Type, written[0].Type)
	case len(written) > 1:
		found.addf(field.path, "AMBIGUOUS_ALIAS", "the name and aliases of the reader's field match both %s and %s",
			written[0].path, written[1].path)
	case !field.HasDefault:
		found.addf(field.path, "READER_FIELD_MISSING_DEFAULT_VALUE", "the reader's field has no default, and the writer lacks it")
	}
	return found
}
