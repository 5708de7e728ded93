package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

var here = netip.MustParseAddr("10.0.0.1")

func allow(user string, op Operation, name string) Binding {
	b := Binding{Type: Topic, Pattern: Literal, Name: name, Principal: UserPrefix + user, Host: Wildcard, Operation: op, Permission: Allow}
	if prefix, ok := strings.CutSuffix(name, "..."); ok {
		b.Pattern, b.Name = Prefixed, prefix
	}
	return b
}

func deny(user string, op Operation, name string) Binding {
	b := allow(user, op, name)
	b.Permission = Deny
	return b
}

func from(host string, b Binding) Binding {
	b.Host = host
	return b
}

func setOf(bindings ...Binding) *Set { return (*Set)(nil).With(bindings...) }

func permissionOf(b *Binding) Permission {
	if b == nil {
		return 0
	}
	return b.Permission
}

func TestDecide(t *testing.T) {
	alice := Client{User: "alice", Address: here}
	for name, c := range map[string]struct {
		bindings []Binding
		client   Client
		op       Operation
		want     Permission
	}{
		"empty":                       {nil, alice, Read, 0},
		"literal":                     {[]Binding{allow("alice", Read, "orders")}, alice, Read, Allow},
		"literal is no prefix":        {[]Binding{allow("alice", Read, "ord")}, alice, Read, 0},
		"prefix":                      {[]Binding{allow("alice", Read, "ord...")}, alice, Read, Allow},
		"prefixed star is no glob":    {[]Binding{allow("alice", Read, "*...")}, alice, Read, 0},
		"wildcards":                   {[]Binding{allow("*", All, "*")}, alice, Alter, Allow},
		"other user":                  {[]Binding{allow("Alice", Read, "*")}, alice, Read, 0},
		"deny wins":                   {[]Binding{allow("alice", Read, "orders"), deny("*", All, "o...")}, alice, Read, Deny},
		"write implies describe":      {[]Binding{allow("alice", Write, "*")}, alice, Describe, Allow},
		"create implies nothing":      {[]Binding{allow("alice", Create, "*")}, alice, Describe, 0},
		"alter configs":               {[]Binding{allow("alice", AlterConfigs, "*")}, alice, DescribeConfigs, Allow},
		"deny implies nothing":        {[]Binding{deny("alice", Read, "*")}, alice, Describe, 0},
		"mapped address":              {[]Binding{from("::ffff:10.0.0.1", allow("alice", Read, "*"))}, alice, Read, Allow},
		"range":                       {[]Binding{from("10.0.0.0/24", deny("alice", Read, "*"))}, alice, Read, Deny},
		"other host":                  {[]Binding{from("10.0.0.2", allow("alice", Read, "*"))}, alice, Read, 0},
		"host name":                   {[]Binding{from("localhost", allow("alice", Read, "*"))}, alice, Read, 0},
		"unknown address is denied":   {[]Binding{from("10.0.0.2", deny("alice", Read, "*"))}, Client{User: "alice"}, Read, Deny},
		"unknown address not allowed": {[]Binding{from("10.0.0.2", allow("alice", Read, "*"))}, Client{User: "alice"}, Read, 0},
		"some host": {
			[]Binding{from("10.0.0.2", allow("alice", Read, "*")), from("10.0.0.3", deny("alice", Read, "*"))},
			Client{User: "alice", AnyHost: true}, Read, Allow,
		},
		"Java's form of IPv6": {
			[]Binding{from("0:0:0:0:0:0:0:1", allow("alice", Read, "*"))}, Client{User: "alice", Address: netip.IPv6Loopback()}, Read, Allow,
		},
	} {
		if got := permissionOf(setOf(c.bindings...).Decide(c.client, c.op, Resource{Type: Topic, Name: "orders"})); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAllowsSome(t *testing.T) {
	for _, c := range []struct {
		allowed, denied string
		want            bool
	}{
		{"a", "b", true}, {"a", "a", false}, {"ab", "a...", false}, {"a...", "a", true}, {"ab...", "a...", false}, {"a...", "ab...", true},
		{"*", "a...", true}, {"*", "*...", true}, {"*", "*", false}, {"a...", "*", false},
	} {
		s := setOf(allow("alice", Write, c.allowed), deny("*", All, c.denied))
		if got := s.AllowsSome(Client{User: "alice", Address: here}, Write, Topic) != nil; got != c.want {
			t.Errorf("allow %s, deny %s: got %v", c.allowed, c.denied, got)
		}
	}
}

func TestValidate(t *testing.T) {
	for want, change := range map[string]func(*Binding){
		"resource type ANY":     func(b *Binding) { b.Type = AnyResource },
		"pattern type MATCH":    func(b *Binding) { b.Pattern = Match },
		"operation UNKNOWN(99)": func(b *Binding) { b.Operation = 99 },
		"permission UNKNOWN(0)": func(b *Binding) { b.Permission = 0 },
		"name of an ACL is":     func(b *Binding) { b.Name = "" },
		"1024 bytes":            func(b *Binding) { b.Name = strings.Repeat("x", MaxText+1) },
		"UTF-8":                 func(b *Binding) { b.Principal = "User:\xff" },
		"kafka-cluster":         func(b *Binding) { b.Type = Cluster },
		"has no type":           func(b *Binding) { b.Principal = "alice" },
		"CIDR":                  func(b *Binding) { b.Host = "10.0.0.0/33" },
	} {
		b := allow("alice", Read, "orders")
		if change(&b); b.Validate() == nil || !strings.Contains(b.Validate().Error(), want) {
			t.Errorf("%v: got %v, want %q", b, b.Validate(), want)
		}
	}
}

// TestSetAgreesWithAList compares the indexes and the cache with a scan of a plain list, over enough bindings to fill several chunks.
func TestSetAgreesWithAList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	name := func() string {
		letters := make([]byte, 1+rng.IntN(6))
		for i := range letters {
			letters[i] = "aabbc*"[rng.IntN(6)]
		}
		return string(letters)
	}
	user := func() string { return []string{"*", "a", "ab", "b", "c", "d"}[rng.IntN(6)] }
	binding := func() Binding {
		b := Binding{
			Type: Topic + ResourceType(rng.IntN(2)), Pattern: Literal + PatternType(rng.IntN(2)), Name: name(), Principal: UserPrefix + user(),
			Host: []string{"*", "10.0.0.1", "10.0.0.2"}[rng.IntN(3)], Operation: All + Operation(rng.IntN(10)), Permission: Allow,
		}
		if rng.IntN(8) == 0 {
			b.Permission = Deny
		}
		return b
	}
	var s *Set
	var model []Binding
	var cache Cache
	for round := range 60 {
		before, size := s, s.Len()
		if round%6 == 5 {
			f := Filter{Type: Topic, Pattern: AnyPattern + PatternType(rng.IntN(4)), Name: name()[:1], Principal: []string{"", "User:a"}[round/6%2]}
			var deleted [][]Binding
			s, deleted = s.Without(f, model[0].Filter())
			first := model[0]
			if model = slices.DeleteFunc(model, f.Matches); len(deleted[0]) != size-len(model) || !slices.Equal(deleted[1], []Binding{first}) {
				t.Fatalf("%+v deleted %v", f, deleted)
			}
			model = slices.DeleteFunc(model, func(b Binding) bool { return b == first })
		} else {
			var added []Binding
			for range 1 + round*2 {
				b := binding()
				if added = append(added, b, b); !slices.Contains(model, b) {
					model = append(model, b)
				}
			}
			s = s.With(added...)
		}
		if all := slices.Collect(s.All()); len(all) != len(model) || s.Len() != len(model) || len(slices.Collect(before.All())) != size {
			t.Fatalf("round %d: %d bindings, want %d", round, len(all), len(model))
		}
		for range 60 {
			c, op := Client{User: user(), Address: here}, Read+Operation(rng.IntN(9))
			r, other := Resource{Type: Topic + ResourceType(rng.IntN(2)), Name: name(), Unnamed: rng.IntN(20) == 0}, name()
			want, claimed, same := Permission(0), false, true
			for _, b := range model {
				if b.Type != r.Type {
					continue
				}
				covers, star := b.Covers(r.Name), b.Pattern == Literal && b.Name == "*"
				same = same && covers == b.Covers(other)
				claimed = claimed || covers && !star && b.Permission == Allow && r.Type == Group && !r.Unnamed
				if r.Unnamed {
					covers = star || b.Permission == Deny
				}
				if covers && want != Deny && b.decides(op) && b.Host != "10.0.0.2" && (b.Principal == "User:*" || b.Principal == "User:"+c.User) {
					want = b.Permission
				}
			}
			for _, cache := range []*Cache{nil, &cache, &cache} {
				if got, gotClaimed := cache.Decide(s, &c, op, &r); permissionOf(got) != want || gotClaimed != claimed {
					t.Fatalf("round %d: %v %v on %+v: got %v, %v, want %v, %v", round, c, op, r, got, gotClaimed, want, claimed)
				}
			}
			if s.SameForNames(r.Type, r.Name, other) != same {
				t.Fatalf("round %d: the same ACLs for %v and %q: want %v", round, r, other, same)
			}
		}
	}
	if len(s.byUser) < 3 {
		t.Errorf("only %d chunks", len(s.byUser))
	}
	if s, _ = s.Without(Filter{}); s != nil {
		t.Errorf("the empty set is not nil")
	}
}

func TestOriginIsNoPartOfTheIdentity(t *testing.T) {
	own := allow("alice", Read, "orders")
	copied := own
	copied.Origin = 7
	if s := setOf(own); s.With(copied) != s || !s.Contains(copied) {
		t.Error("a copy of a binding was added")
	}
}

func BenchmarkAddOneBinding(b *testing.B) {
	var bindings []Binding
	for i := range MaxBindings {
		bindings = append(bindings, allow(fmt.Sprint("user-", i%1000), Read, fmt.Sprint("topic-", i)))
	}
	s := setOf(bindings...)
	b.ReportAllocs()
	for b.Loop() {
		s.With(allow("user-500", Write, "topic-50000"))
	}
}

// BenchmarkClaims looks up a group when 10,000 users may read all groups, and as many a prefix of its name.
func BenchmarkClaims(b *testing.B) {
	var bindings []Binding
	for i := range 20_000 {
		binding := allow(fmt.Sprint("user-", i/2), Read, []string{"*", "team-..."}[i%2])
		binding.Type = Group
		bindings = append(bindings, binding)
	}
	s := setOf(bindings...)
	for b.Loop() {
		s.Claims(Resource{Type: Group, Name: "team-a"})
	}
}
