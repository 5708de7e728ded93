package assignor

import (
	"cmp"
	"math"
	"slices"
)

// Uniform is sticky and balanced. It keeps every valid assignment, gives free partitions to the least loaded subscriber, and then moves
// partitions while another subscriber has at least two fewer than the owner. If all members have the same subscription, their counts
// differ by at most one, and no such assignment moves fewer partitions.
func Uniform(partitions []int32, members []Member) [][]Partition {
	order := memberOrder(members)
	pools := newPools(partitions, members, order)
	loads := make([]int, len(members))
	for _, p := range pools {
		for _, s := range p.seats {
			loads[s.member] += len(s.held)
		}
	}
	// Partitions with few candidates come first, so that the others can make up for them.
	slices.SortStableFunc(pools, func(a, b *pool) int { return cmp.Compare(len(a.seats), len(b.seats)) })
	for _, p := range pools {
		p.assignFree(loads)
	}
	// Every move lowers the sum of the squared loads, so this ends.
	for moved := true; moved; {
		moved = false
		for _, p := range pools {
			moved = p.balance(loads) || moved
		}
	}
	result := make([][]Partition, len(members))
	for _, p := range pools {
		for _, s := range p.seats {
			result[s.member] = append(result[s.member], s.held...)
		}
	}
	for _, assigned := range result {
		slices.SortFunc(assigned, Partition.Compare)
	}
	return result
}

// pool is a set of topics with the same subscribers, whose partitions are therefore interchangeable. Most groups have a single pool.
type pool struct {
	seats []seat // one for each subscriber, in member order
	free  []Partition
	moves uint32

	// While the pools are formed, the topics that member splitBy subscribes to move to split.
	splitBy *Member
	split   *pool
}

// seat is a member's share of a pool.
type seat struct {
	member int
	held   []Partition
}

// poolsByTopic returns the pool of each topic, still without seats.
func poolsByTopic(topics int, members []Member) []*pool {
	poolOf := slices.Repeat([]*pool{{}}, topics)
	for i := range members {
		for _, topic := range members[i].Topics {
			p := poolOf[topic]
			if p.splitBy != &members[i] {
				p.splitBy, p.split = &members[i], &pool{}
			}
			poolOf[topic] = p.split
		}
	}
	return poolOf
}

// newPools returns the pools that have subscribers, by their first topic. Of two members that own a partition, the first in order keeps it.
func newPools(partitions []int32, members []Member, order []int) []*pool {
	poolOf := poolsByTopic(len(partitions), members)
	seatOf := make([][]int32, len(partitions)) // by topic and index: the owner's seat + 1, or 0
	for topic, count := range partitions {
		seatOf[topic] = make([]int32, count)
	}
	for _, i := range order {
		for _, topic := range members[i].Topics {
			if p := poolOf[topic]; !p.lastSeatIs(i) {
				p.seats = append(p.seats, seat{member: i})
			}
		}
		for _, owned := range members[i].Owned {
			if owned.Topic < 0 || owned.Topic >= len(partitions) || owned.Index < 0 || owned.Index >= partitions[owned.Topic] {
				continue
			}
			if p, owner := poolOf[owned.Topic], &seatOf[owned.Topic][owned.Index]; *owner == 0 && p.lastSeatIs(i) {
				*owner = int32(len(p.seats))
			}
		}
	}
	var pools []*pool
	listed := map[*pool]bool{}
	for topic, p := range poolOf {
		if len(p.seats) == 0 {
			continue
		}
		if !listed[p] {
			pools, listed[p] = append(pools, p), true
		}
		for index, owner := range seatOf[topic] {
			list := &p.free
			if owner != 0 {
				list = &p.seats[owner-1].held
			}
			*list = append(*list, Partition{topic, int32(index)})
		}
	}
	return pools
}

func (p *pool) lastSeatIs(member int) bool {
	return len(p.seats) > 0 && p.seats[len(p.seats)-1].member == member
}

func (p *pool) assignFree(loads []int) {
	if len(p.free) == 0 {
		return
	}
	takers := newSeatHeap(p.seats, func(s *seat) int { return loads[s.member] })
	for _, partition := range p.free {
		p.giveToLeastLoaded(takers, partition, loads)
	}
}

func (p *pool) giveToLeastLoaded(takers seatHeap, partition Partition, loads []int) {
	s := &p.seats[takers[0].seat]
	s.held = append(s.held, partition)
	loads[s.member]++
	takers.raiseTop(loads[s.member])
}

// balance moves partitions from the most loaded owners to the least loaded subscribers, and reports whether it moved any.
//
// A member's key is updated in only one of the heaps. That is enough: the highest load only falls and the lowest only rises, so a member
// that has given never takes, and the reverse.
func (p *pool) balance(loads []int) bool {
	if p.isBalanced(loads) {
		return false
	}
	giverKey := func(s *seat) int {
		if len(s.held) == 0 {
			return 0 // sorts last, and is never two above another load
		}
		return -loads[s.member]
	}
	givers, takers := newSeatHeap(p.seats, giverKey), newSeatHeap(p.seats, func(s *seat) int { return loads[s.member] })
	for -givers[0].key >= takers[0].key+2 {
		s := &p.seats[givers[0].seat]
		p.giveToLeastLoaded(takers, p.takeFrom(s), loads)
		loads[s.member]--
		givers.raiseTop(giverKey(s))
	}
	return true
}

func (p *pool) isBalanced(loads []int) bool {
	lowest, highest := math.MaxInt, 0
	for i := range p.seats {
		load := loads[p.seats[i].member]
		if lowest = min(lowest, load); len(p.seats[i].held) > 0 {
			highest = max(highest, load)
		}
	}
	return highest-lowest < 2
}

// takeFrom removes one of a seat's partitions. The positions are scattered by Fibonacci hashing, so that a new member gets some of every
// topic and not all of one, which may be the busiest.
func (p *pool) takeFrom(s *seat) Partition {
	const goldenRatio = 0x9E3779B9
	p.moves++
	i, last := uint64(p.moves*goldenRatio)*uint64(len(s.held))>>32, len(s.held)-1
	taken := s.held[i]
	s.held[i], s.held = s.held[last], s.held[:last]
	return taken
}
