package acl

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func groupsOf(t testing.TB, names ...string) Groups {
	t.Helper()
	g, err := NewGroups(names...)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// ofGroup gives a binding to the group with the name of its user.
func ofGroup(b Binding) Binding {
	b.Principal = GroupPrefix + strings.TrimPrefix(b.Principal, UserPrefix)
	return b
}

func numberedNames(count, length int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("%0*d", length, i))
	}
	return names
}

func TestGroupsAreAValue(t *testing.T) {
	g := groupsOf(t, "b", "a\n,", "b")
	if g != groupsOf(t, "a\n,", "b") || g == groupsOf(t, "b") || g.Encode() != "a\n,\xffb\xff" {
		t.Errorf("got %q", g.Encode())
	}
	for _, g := range []Groups{g, groupsOf(t)} {
		decoded, err := DecodeGroups(g.Encode())
		if err != nil || decoded != g || g.IsZero() {
			t.Errorf("%q is decoded as %q, %v", g.Names(), decoded.Names(), err)
		}
	}
	type call struct {
		Groups Groups `json:",omitzero"`
	}
	for want, sent := range map[string]call{`{}`: {}, `{"Groups":[]}`: {groupsOf(t)}, `{"Groups":["a\n,","b"]}`: {g}} {
		text, _ := json.Marshal(sent)
		var received call
		err := json.Unmarshal(text, &received)
		if err != nil || string(text) != want || received != sent {
			t.Errorf("got %s, %v, want %s", text, err, want)
		}
	}
	for _, encoded := range []string{"a", "b\xffa\xff", "a\xffa\xff", "\xff", "\xfe\xff"} {
		_, err := DecodeGroups(encoded)
		if err == nil {
			t.Errorf("%q is accepted", encoded)
		}
	}
}

func TestLimitsOfGroups(t *testing.T) {
	groupsOf(t, numberedNames(1000, 32)...)
	groupsOf(t, numberedNames(32, 1018)...)
	for want, names := range map[string][]string{
		"1001 groups exceed the limit of 1000": numberedNames(1001, 4),
		"33000 bytes":                          numberedNames(1000, 33),
		"1 to 1018 bytes":                      numberedNames(1, 1019),
		`not ""`:                               {""},
	} {
		_, err := NewGroups(names...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestGroupsActLikeUsers compares a member of groups with a plain user to whom the bindings of those groups are given. One cache serves
// all clients, as behind a proxy.
func TestGroupsActLikeUsers(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	name := func() string { return strings.Repeat("a", rng.IntN(4)) + string("abc*"[rng.IntN(4)]) }
	var all []Binding
	var s *Set
	var cache Cache
	for round := range 80 {
		for range 1 + round/2 {
			b := Binding{
				Type: Topic + ResourceType(rng.IntN(2)), Pattern: Literal + PatternType(rng.IntN(2)), Name: name(), Permission: Allow,
				Principal: []string{"User:", "Group:", "Group:", "Role:"}[rng.IntN(4)] + string("abcde*"[rng.IntN(6)]),
				Host:      []string{"*", "10.0.0.1", "10.0.0.2"}[rng.IntN(3)], Operation: All + Operation(rng.IntN(10)),
			}
			if rng.IntN(12) == 0 {
				b.Permission = Deny
			}
			all = append(all, b)
			s = s.With(b)
		}
		r := Resource{Type: Topic + ResourceType(rng.IntN(2)), Name: name(), Unnamed: rng.IntN(10) == 0}
		for range 6 {
			names := slices.DeleteFunc([]string{"a", "b", "c", "d", "*"}, func(string) bool { return rng.IntN(2) == 0 })
			plain := Client{User: "a", Address: here}
			member := Client{User: "a", Address: here, Groups: groupsOf(t, names...)}
			given := slices.Clone(all)
			for i, b := range given {
				group, isGroup := strings.CutPrefix(b.Principal, "Group:")
				if isGroup && group != "*" && slices.Contains(names, group) {
					given[i].Principal = "User:a"
				}
			}
			model := setOf(given...)
			for op := Read; op < operationCount; op++ {
				want := permissionOf(model.Decide(plain, op, r))
				cached, _ := cache.Decide(s, &member, op, &r)
				if permissionOf(cached) != want || permissionOf(s.Decide(member, op, r)) != want ||
					s.AllowsByName(member, op, r) != model.AllowsByName(plain, op, r) ||
					(s.AllowsSome(member, op, r.Type) == nil) != (model.AllowsSome(plain, op, r.Type) == nil) {
					t.Fatalf("round %d: %v on %+v for %q: got %v, want %v", round, op, r, names, cached, want)
				}
			}
		}
	}
}

func TestGroupACLsNeedGroups(t *testing.T) {
	s := setOf(ofGroup(allow("alice", Read, "orders")), ofGroup(deny("*", Read, "orders")))
	for _, g := range []Groups{{}, groupsOf(t), groupsOf(t, "*", "Alice")} {
		deciding := s.Decide(Client{User: "alice", Groups: g}, Read, Resource{Type: Topic, Name: "orders"})
		if deciding != nil {
			t.Errorf("%v decides for %q", deciding, g.Names())
		}
	}
	for principal, matchable := range map[string]bool{"Group:a": true, "Group:a:b": true, "Group:*": false, "Group:": false, "Role:a": false} {
		b := allow("", Read, "orders")
		b.Principal = principal
		if (b.Unmatchable() == nil) != matchable {
			t.Errorf("%s: %v", principal, b.Unmatchable())
		}
	}
}

func TestKeepsDeniesOfGroups(t *testing.T) {
	for counterpart, want := range map[Binding]bool{
		ofGroup(deny("a", Read, "new")): true, deny("*", All, "new"): true,
		ofGroup(deny("b", Read, "new")): false, ofGroup(deny("*", Read, "new")): false, deny("a", Read, "new"): false,
	} {
		if setOf(ofGroup(deny("a", Read, "old")), counterpart).KeepsDenies(Topic, "old", "new") != want {
			t.Errorf("%v: want %v", counterpart, want)
		}
	}
}

func TestGroupIndexesAreBounded(t *testing.T) {
	s, common := setOf(ofGroup(allow("a", Read, "orders"))), append(numberedNames(30, 1000), "a")
	for i := range 1200 {
		member := Client{User: "alice", Groups: groupsOf(t, append(common, fmt.Sprint(i))...)}
		if s.Decide(member, Read, Resource{Type: Topic, Name: "orders"}) == nil {
			t.Fatal("denied")
		}
	}
	held := 0
	for g := range s.byGroups.lists.Range {
		held += len(g.(Groups).Encode())
	}
	if held > maxIndexBytes {
		t.Errorf("the indexes hold %d bytes", held)
	}
}

// BenchmarkGroupIndex measures the first decision for 200 groups after a change of 10,000 ACLs, which all name groups.
func BenchmarkGroupIndex(b *testing.B) {
	var bindings []Binding
	for i := range 10_000 {
		bindings = append(bindings, ofGroup(allow(fmt.Sprintf("%03d", i%1000), Read, fmt.Sprint("topic-", i))))
	}
	s, member := setOf(bindings...), Client{User: "alice", Groups: groupsOf(b, numberedNames(200, 3)...)}
	for b.Loop() {
		newSet(s.byResource, s.byUser, s.count).Decide(member, Read, Resource{Type: Topic, Name: "topic-1"})
	}
}
