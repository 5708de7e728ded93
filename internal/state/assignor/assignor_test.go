package assignor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// drawGroup returns members with arbitrary claims, including ones that conflict, are not subscribed or do not exist.
func drawGroup(t *rapid.T, sameSubscription bool) ([]int32, []Member) {
	partitions := rapid.SliceOfN(rapid.Int32Range(0, 20), 1, 6).Draw(t, "partitions")
	subscriptions := rapid.SliceOfDistinct(rapid.IntRange(0, len(partitions)-1), rapid.ID)
	claims := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Partition {
		return Partition{rapid.IntRange(-1, len(partitions)).Draw(t, "topic"), rapid.Int32Range(-1, 20).Draw(t, "index")}
	}), 0, 60)
	members := make([]Member, rapid.IntRange(0, 9).Draw(t, "members"))
	for i := range members {
		members[i] = Member{ID: fmt.Sprint("m", i), Topics: indexes(len(partitions)), Owned: claims.Draw(t, "owned")}
		if !sameSubscription {
			members[i].Topics = subscriptions.Draw(t, "topics")
		}
		if rapid.Bool().Draw(t, "static") {
			members[i].InstanceID = fmt.Sprint("i", 9-i)
		}
	}
	return partitions, members
}

func owning(members []Member, assignment [][]Partition) []Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].Owned = assignment[i]
	}
	return members
}

type failer interface{ Fatalf(string, ...any) }

// checkComplete checks that every subscribed partition has exactly one owner, who subscribes to it.
func checkComplete(t failer, partitions []int32, members []Member, result [][]Partition) {
	owned, subscribed := map[Partition]bool{}, make([]bool, len(partitions))
	for i, m := range members {
		for _, topic := range m.Topics {
			subscribed[topic] = true
		}
		for _, p := range result[i] {
			if owned[p] || !slices.Contains(m.Topics, p.Topic) || p.Index < 0 || p.Index >= partitions[p.Topic] {
				t.Fatalf("%s must not get %v", m.ID, p)
			}
			owned[p] = true
		}
		if !slices.IsSortedFunc(result[i], Partition.Compare) {
			t.Fatalf("the partitions of %s are not sorted: %v", m.ID, result[i])
		}
	}
	for topic, count := range partitions {
		for index := range count {
			if subscribed[topic] && !owned[Partition{topic, index}] {
				t.Fatalf("partition %d of topic %d has no owner", index, topic)
			}
		}
	}
}

func TestAssignmentIsCompleteStableAndIndependentOfOrder(t *testing.T) {
	for _, name := range []string{"uniform", "range"} {
		assign, _ := Named(name)
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			partitions, members := drawGroup(t, false)
			result := assign(partitions, members)
			checkComplete(t, partitions, members, result)
			if again := assign(partitions, owning(members, result)); !reflect.DeepEqual(again, result) {
				t.Fatalf("a second run changed %v to %v", result, again)
			}
			slices.Reverse(members)
			for _, m := range members {
				slices.Reverse(m.Topics)
				slices.Reverse(m.Owned)
			}
			reversed := assign(partitions, members)
			if slices.Reverse(reversed); !reflect.DeepEqual(reversed, result) {
				t.Fatalf("got %v, and %v from reversed input", result, reversed)
			}
		}))
	}
	if _, found := Named("sticky"); found {
		t.Error("an unknown name has an assignor")
	}
}

func TestUniformIsBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions, members := drawGroup(t, false)
		result := Uniform(partitions, members)
		for owner := range members {
			for _, p := range result[owner] {
				for other, m := range members {
					if slices.Contains(m.Topics, p.Topic) && len(result[other])+2 <= len(result[owner]) {
						t.Fatalf("%v should move from member %d to %d: %v", p, owner, other, result)
					}
				}
			}
		}
	})
}

// With one subscription, the members that own the most get the larger shares, and each keeps as much as its share allows.
func TestUniformMovesTheFewestPartitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions, members := drawGroup(t, true)
		total, claimed, counts := 0, map[Partition]bool{}, make([]int, len(members))
		for _, count := range partitions {
			total += int(count)
		}
		for i := range members {
			members[i].Owned = slices.DeleteFunc(members[i].Owned, func(p Partition) bool {
				invalid := claimed[p] || p.Topic < 0 || p.Topic >= len(partitions) || p.Index < 0 || p.Index >= partitions[p.Topic]
				claimed[p] = true
				return invalid
			})
			counts[i] = len(members[i].Owned)
		}
		slices.Sort(counts)
		kept, want := 0, 0
		for i, assigned := range Uniform(partitions, members) {
			want += min(counts[i], (total+i)/len(members))
			for _, p := range assigned {
				if slices.Contains(members[i].Owned, p) {
					kept++
				}
			}
		}
		if kept != want {
			t.Fatalf("%d partitions stay with their owners, want %d", kept, want)
		}
	})
}

func TestUniformGivesANewMemberPartOfEveryTopic(t *testing.T) {
	partitions := slices.Repeat([]int32{60}, 4)
	members := []Member{{ID: "m0", Topics: indexes(4)}}
	for len(members) < 4 {
		members = append(owning(members, Uniform(partitions, members)), Member{ID: fmt.Sprint("m", len(members)), Topics: indexes(4)})
		perTopic, share := make([]int, 4), 60/len(members)
		for _, p := range Uniform(partitions, members)[len(members)-1] {
			perTopic[p.Topic]++
		}
		if slices.Min(perTopic) < share/2 || slices.Max(perTopic) > share*3/2 {
			t.Errorf("member %d gets %v partitions of the topics, want about %d of each", len(members), perTopic, share)
		}
	}
}

func TestRange(t *testing.T) {
	members := []Member{
		{ID: "a", InstanceID: "z", Topics: []int{0, 1, 2}},
		{ID: "b", Topics: []int{0, 1}, Owned: []Partition{{0, 4}}},
		{ID: "c", Topics: []int{2, 1, 0}},
	}
	want := [][]Partition{
		{{0, 4}, {1, 4}},
		{{0, 0}, {0, 1}, {1, 0}, {1, 1}},
		{{0, 2}, {0, 3}, {1, 2}, {1, 3}, {2, 0}},
	}
	if got := Range([]int32{5, 5, 1, 3}, members); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// BenchmarkLargestGroup assigns 100,000 partitions to 4,096 members: at first, and when all but a few of them join at once.
func BenchmarkLargestGroup(b *testing.B) {
	const total, size = 100_000, 4096
	random := rand.New(rand.NewPCG(1, 2))
	few, many := indexes(100), indexes(10_000)
	for _, shape := range []struct {
		name      string
		topics    int
		subscribe func(member int) []int
	}{
		{"100 topics", 100, func(int) []int { return few }},
		{"10000 topics", 10_000, func(int) []int { return many }},
		{"random subscriptions", 1000, func(int) []int { return random.Perm(1000)[:100] }},
		{"chained subscriptions", 1000, func(i int) []int { return []int{i % 1000, (i + 1) % 1000} }},
		{"nested subscriptions", 100, func(i int) []int { return few[:1+i%100] }},
	} {
		partitions, members := slices.Repeat([]int32{int32(total / shape.topics)}, shape.topics), make([]Member, size)
		for i := range members {
			members[i] = Member{ID: fmt.Sprint("member-", i), Topics: shape.subscribe(i)}
		}
		run := func(name string, assign Func, members []Member) {
			b.Run(shape.name+"/"+name, func(b *testing.B) {
				var result [][]Partition
				for b.Loop() {
					result = assign(partitions, members)
				}
				checkComplete(b, partitions, members, result)
			})
		}
		run("range", Range, members)
		run("uniform", Uniform, members)
		run("uniform growth", Uniform, append(owning(members[:100], Uniform(partitions, members[:100])), members[100:]...))
	}
}
