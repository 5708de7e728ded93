package promql

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Query is a parsed expression.
type Query struct {
	// Eval needs at least one scrape.
	Eval    func(History) []Sample
	Metrics []string // the names that it reads
}

type expression = func(History) []Sample

var token = regexp.MustCompile(`"[^"]*"|[\w.]+|=~|!~|[=!<>]=|\S`)

// precedence has the binary operators, the weakest first.
var precedence = [][]string{{"or"}, {"and", "unless"}, {"==", ">", ">=", "<"}, {"-"}, {"*", "/"}}

type parser struct {
	tokens  []string
	metrics []string
	err     error // the first one; it discards the tokens
}

// Parse parses an expression.
func Parse(text string) (Query, error) {
	p := &parser{tokens: token.FindAllString(text, -1)}
	e := p.binary(0)
	if len(p.tokens) > 0 {
		p.fail(p.peek())
	}
	if p.err != nil {
		return Query{}, fmt.Errorf("%s: %w", text, p.err)
	}
	return Query{e, p.metrics}, nil
}

func (p *parser) fail(found string) {
	p.err = cmp.Or(p.err, fmt.Errorf("unexpected or unsupported %q", found))
	p.tokens = nil
}

func (p *parser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *parser) next() string {
	t := p.peek()
	if t == "" {
		p.fail("end")
		return ""
	}
	p.tokens = p.tokens[1:]
	return t
}

func (p *parser) accept(t string) bool {
	return p.peek() == t && p.next() == t
}

func (p *parser) expect(t string) {
	if !p.accept(t) {
		p.fail(p.peek())
	}
}

func (p *parser) binary(level int) expression {
	if level == len(precedence) {
		return p.operand()
	}
	left := p.binary(level + 1)
	for slices.Contains(precedence[level], p.peek()) {
		op := operator{symbol: p.next()}
		if p.accept("on") {
			op.on = p.labelNames()
		}
		left = op.apply(left, p.binary(level+1))
	}
	return left
}

func (p *parser) operand() expression {
	if p.peek() == "(" {
		return p.parenthesized()
	}
	word := p.next()
	number, err := strconv.ParseFloat(word, 64)
	switch {
	case err == nil:
		return func(History) []Sample { return []Sample{{Value: number}} }
	case aggregations[word] != nil:
		p.expect("by")
		by := p.labelNames()
		return aggregate(aggregations[word], by, p.parenthesized())
	case p.accept("("):
		e := p.call(word)
		p.expect(")")
		return e
	}
	s := p.selector(word)
	if p.accept("offset") {
		s.offset = p.duration()
	}
	return s.instant
}

func (p *parser) parenthesized() expression {
	p.expect("(")
	e := p.binary(0)
	p.expect(")")
	return e
}

// call parses the arguments of a function.
func (p *parser) call(name string) expression {
	switch {
	case name == "time":
		return func(h History) []Sample { return []Sample{{Value: float64(h.now().Unix())}} }
	case name == "histogram_quantile":
		q := p.constant()
		p.expect(",")
		return histogramQuantile(q, p.binary(0))
	case name == "predict_linear":
		s := p.rangeSelector()
		p.expect(",")
		return s.over(predictLinear(p.constant()))
	case rangeFunctions[name] != nil:
		return p.rangeSelector().over(rangeFunctions[name])
	}
	p.fail(name)
	return nil
}

func (p *parser) constant() float64 {
	e := p.binary(0)
	if p.err != nil {
		return 0
	}
	return e(nil)[0].Value
}

func (p *parser) labelNames() (names []string) {
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		names = append(names, p.next())
	}
	p.expect(")")
	return names
}

func (p *parser) selector(metric string) selector {
	p.metrics = append(p.metrics, metric)
	s := selector{metric: metric}
	if p.accept("{") {
		for more := true; more; more = p.accept(",") {
			s.matchers = append(s.matchers, p.matcher())
		}
		p.expect("}")
	}
	return s
}

func (p *parser) matcher() matcher {
	label := p.next()
	op := p.next()
	value := strings.Trim(p.next(), `"`)
	if !strings.HasSuffix(op, "~") {
		value = regexp.QuoteMeta(value)
	}
	pattern, err := regexp.Compile("^(?:" + value + ")$")
	if err != nil {
		p.fail(value)
	}
	return matcher{label, pattern, strings.HasPrefix(op, "!")}
}

func (p *parser) rangeSelector() selector {
	s := p.selector(p.next())
	p.expect("[")
	s.length = p.duration()
	p.expect("]")
	return s
}

func (p *parser) duration() time.Duration {
	text := p.next()
	d, err := time.ParseDuration(text)
	if err != nil {
		p.fail(text)
	}
	return d
}
