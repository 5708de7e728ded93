package jsonschema

import (
	"math/big"
)

// The indexes of boundKinds. Each lower bound is followed by its upper bound.
const (
	minimum = iota
	maximum
	minLength
	maxLength
	minItems
	maxItems
	minProperties
	maxProperties
)

var boundKinds = [...]struct {
	keyword, rule string
	types         typeSet
}{
	{"minimum", "MINIMUM_INCREASED", numberType}, {"maximum", "MAXIMUM_DECREASED", numberType},
	{"minLength", "MIN_LENGTH_INCREASED", stringType}, {"maxLength", "MAX_LENGTH_DECREASED", stringType},
	{"minItems", "MIN_ITEMS_INCREASED", arrayType}, {"maxItems", "MAX_ITEMS_DECREASED", arrayType},
	{"minProperties", "MIN_PROPERTIES_INCREASED", objectType}, {"maxProperties", "MAX_PROPERTIES_DECREASED", objectType},
}

// bound limits a number or a size on one side.
type bound struct {
	value     *big.Rat // nil = unlimited
	exclusive bool
}

func countBound(count *int) bound {
	if count == nil {
		return bound{}
	}
	return bound{value: big.NewRat(int64(*count), 1)}
}

// String is exact, because signatures include it.
func (b bound) String() string {
	if b.value == nil {
		return "none"
	}
	digits, _ := b.value.FloatPrec()
	if b.exclusive {
		return b.value.FloatString(digits) + " (exclusive)"
	}
	return b.value.FloatString(digits)
}

// inward is the direction in which a bound of a kind becomes stricter.
func inward(kind int) int { return 1 - kind%2*2 }

// implies reports whether b is at least as strict as other.
func (b bound) implies(other bound, kind int) bool {
	if b.value == nil || other.value == nil {
		return other.value == nil
	}
	order := b.value.Cmp(other.value) * inward(kind)
	return order > 0 || order == 0 && (b.exclusive || !other.exclusive)
}

func stricter(a, b bound, kind int) bound {
	if a.implies(b, kind) {
		return a
	}
	return b
}

// forIntegers returns the strictest bound that admits the same integers.
func (b bound) forIntegers(kind int) bound {
	if b.value == nil {
		return b
	}
	rounded := bound{value: new(big.Rat).SetInt(new(big.Int).Quo(b.value.Num(), b.value.Denom()))}
	if !rounded.implies(b, kind) {
		rounded.value.Add(rounded.value, big.NewRat(int64(inward(kind)), 1))
	}
	return rounded
}

func isEmptyRange(lower, upper bound) bool {
	if lower.value == nil || upper.value == nil {
		return false
	}
	order := lower.value.Cmp(upper.value)
	return order > 0 || order == 0 && (lower.exclusive || upper.exclusive)
}
