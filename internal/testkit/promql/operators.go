package promql

import (
	"maps"
	"math"
	"slices"
)

// operator is a binary operator. It pairs the series that agree in the labels of on, or else in all.
type operator struct {
	symbol string
	on     []string
}

func (o operator) apply(left, right expression) expression {
	return func(h History) (result []Sample) {
		lefts := left(h)
		rights := right(h)
		for _, l := range lefts {
			r, paired := o.partner(l, rights)
			value, kept := o.combine(l.Value, r.Value)
			if o.symbol == "or" || kept && paired != (o.symbol == "unless") {
				result = append(result, l.with(value))
			}
		}
		if o.symbol == "or" {
			for _, r := range rights {
				_, paired := o.partner(r, lefts)
				if !paired {
					result = append(result, r)
				}
			}
		}
		return result
	}
}

func (o operator) partner(s Sample, others []Sample) (_ Sample, found bool) {
	for _, other := range others {
		if other.Labels == nil || s.key == other.key || o.on != nil && s.only(o.on).key == other.only(o.on).key {
			return other, true
		}
	}
	return Sample{}, false
}

func (o operator) combine(l, r float64) (value float64, kept bool) {
	switch o.symbol {
	case "-":
		return l - r, true
	case "*":
		return l * r, true
	case "/":
		return l / r, true
	case "==":
		return l, l == r
	case ">":
		return l, l > r
	case ">=":
		return l, l >= r
	case "<":
		return l, l < r
	}
	return l, true
}

var aggregations = map[string]func(a, b float64) float64{"max": math.Max, "sum": func(a, b float64) float64 { return a + b }}

func aggregate(fold func(a, b float64) float64, by []string, of expression) expression {
	return func(h History) []Sample {
		groups := map[string]Sample{}
		for _, s := range of(h) {
			s = s.only(by)
			sofar, seen := groups[s.key]
			if seen {
				s.Value = fold(sofar.Value, s.Value)
			}
			groups[s.key] = s
		}
		return slices.Collect(maps.Values(groups))
	}
}
