package quota

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

var byDefault = Part{Kind: Default}

func setOf(changes ...Change) *Set { return (*Set)(nil).With(changes) }

func TestValidationNamesTheCause(t *testing.T) {
	alice, address := Entity{User: Name("alice")}, Entity{IP: Name("10.0.0.1")}
	for want, c := range map[string]Change{
		"needs a user":           {Value: 1},
		"cannot be combined":     {Entity: Entity{User: Name("a"), IP: byDefault}, Key: ConnectionsMax, Value: 1},
		"is empty":               {Entity: Entity{User: Name("")}, Value: 1},
		"not an IP address":      {Entity: Entity{IP: Name("localhost")}, Key: ConnectionsMax, Value: 1},
		"UTF-8":                  {Entity: Entity{ClientID: Name("\xff")}, Value: 1},
		"at most 1024 bytes":     {Entity: Entity{ClientID: Name(strings.Repeat("x", MaxName+1))}, Value: 1},
		"a name or the default":  {Entity: Entity{User: Part{Kind: Any}}, Value: 1},
		"no entity type":         {Entity: Entity{User: Name("a"), ClientID: Part{Name: "x"}}, Value: 1},
		"unknown quota":          {Entity: alice, Key: KeyCount, Remove: true},
		"only to an IP address":  {Entity: alice, Key: ConnectionCreationRate, Value: 1},
		"not to an IP address":   {Entity: address, Key: ProducerByteRate, Value: 1},
		"not to a client id":     {Entity: Entity{ClientID: byDefault}, Key: ConnectionsMax, Value: 1},
		"positive number, not 0": {Entity: alice},
		"not -1":                 {Entity: alice, Value: -1},
		"not NaN":                {Entity: alice, Value: math.NaN()},
		"not +Inf":               {Entity: alice, Value: math.Inf(1)},
		"whole number":           {Entity: alice, Value: 1.5},
	} {
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", c, err, want)
		}
	}
	for _, c := range []Change{
		{Entity: alice, Key: RequestPercentage, Value: 0.5}, {Entity: Entity{ClientID: Name("")}, Value: 1}, {Entity: alice, Remove: true},
	} {
		if err := c.Validate(); err != nil {
			t.Errorf("%v: %v", c, err)
		}
	}
}

// The order is that of the section on quotas in Kafka's documentation.
func TestTheMostSpecificEntryWins(t *testing.T) {
	u, c := Name("u"), Name("c")
	order := []struct{ entity, owner Entity }{
		{Entity{User: u, ClientID: c}, Entity{User: u, ClientID: c}},
		{Entity{User: u, ClientID: byDefault}, Entity{User: u, ClientID: c}},
		{Entity{User: u}, Entity{User: u}},
		{Entity{User: byDefault, ClientID: c}, Entity{User: u, ClientID: c}},
		{Entity{User: byDefault, ClientID: byDefault}, Entity{User: u, ClientID: c}},
		{Entity{User: byDefault}, Entity{User: u}},
		{Entity{ClientID: c}, Entity{ClientID: c}},
		{Entity{ClientID: byDefault}, Entity{ClientID: c}},
	}
	other := Change{Entity: Entity{ClientID: byDefault}, Key: ConsumerByteRate, Value: 99}
	s := setOf(other, Change{Entity: Entity{User: Name("v")}, Value: 98})
	for i, o := range slices.Backward(order) {
		s = s.With([]Change{{Entity: o.entity, Value: float64(i + 1)}})
		limits := s.ForClient("u", "c")
		if want := (Limit{float64(i + 1), o.owner}); limits[ProducerByteRate] != want || limits[ConsumerByteRate].Value != other.Value {
			t.Errorf("with %v: got %v, want %v", o.entity, limits, want)
		}
	}
}

func TestAddressesAreComparedAfterParsing(t *testing.T) {
	s := setOf(Change{Entity: Entity{IP: Name("0:0:0:0:0:0:0:1")}, Key: ConnectionsMax, Value: 1},
		Change{Entity: Entity{IP: Name("10.0.0.1")}, Key: ConnectionsMax, Value: 2},
		Change{Entity: Entity{IP: byDefault}, Key: ConnectionsMax, Value: 3})
	for address, want := range map[string]float64{"::1": 1, "::ffff:10.0.0.1": 2, "10.0.0.2": 3} {
		if got := s.ForAddress(netip.MustParseAddr(address))[ConnectionsMax].Value; got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
	if got := s.Filter(Filter{Entity: Entity{IP: Name("[::01]")}}); len(got) != 1 {
		t.Errorf("filtered %v", got)
	}
}

func TestChangesAndFilters(t *testing.T) {
	a, ac, c := Entity{User: Name("a")}, Entity{User: Name("a"), ClientID: byDefault}, Entity{ClientID: Name("")}
	s := setOf(Change{Entity: ac, Value: 1}, Change{Entity: a, Value: 2}, Change{Entity: c, Value: 3}, Change{Entity: a, Value: 4})
	for _, test := range []struct {
		filter Filter
		want   []float64
	}{
		{Filter{}, []float64{3, 4, 1}},
		{Filter{Strict: true}, nil},
		{Filter{Entity: a}, []float64{4, 1}},
		{Filter{Entity: a, Strict: true}, []float64{4}},
		{Filter{Entity: Entity{ClientID: Part{Kind: Any}}}, []float64{3, 1}},
		{Filter{Entity: Entity{ClientID: byDefault}}, []float64{1}},
	} {
		var got []float64
		for _, e := range s.Filter(test.filter) {
			got = append(got, e.Values[ProducerByteRate])
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%+v: got %v, want %v", test.filter, got, test.want)
		}
	}
	empty := s.With([]Change{{Entity: a, Remove: true}, {Entity: ac, Remove: true, Value: 7}, {Entity: c, Remove: true}})
	if empty != nil || s.Len() != 3 || s.Values(a)[ProducerByteRate] != 4 {
		t.Errorf("after the removal: %v; the earlier set has %v", empty.Changes(), s.Changes())
	}
}
