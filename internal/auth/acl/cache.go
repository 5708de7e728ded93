package acl

import (
	"hash/maphash"
	"strings"
	"sync/atomic"
)

const (
	cacheSlots = 128
	// cacheProbes is how many adjacent slots a resource may use, so that a few busy resources with one hash do not evict each other.
	cacheProbes = 4
)

// Cache remembers the recent verdicts of one connection, whose address never changes. A verdict is valid for one set, user name,
// groups and resource name, so nothing has to invalidate it. The zero value is ready, and it is safe for concurrent use.
type Cache struct {
	latest atomic.Pointer[cached] // saves a connection with one topic the hash
	table  atomic.Pointer[cacheTable]
}

type cacheTable struct {
	seed  maphash.Seed
	slots [cacheSlots]atomic.Pointer[cached]
}

type cached struct {
	set      *byte
	user     string
	groups   Groups
	resource Resource
	claimed  bool
	verdicts verdicts
}

func (e *cached) answers(s *Set, c *Client, r *Resource) bool {
	return e.set == s.identity && e.resource.Type == r.Type && e.resource.Unnamed == r.Unnamed && e.resource.Name == r.Name &&
		e.user == c.User && e.groups == c.Groups
}

// Decide returns the results of [Set.Decide] and [Set.Claims] for a set that is not empty. A nil cache computes them each time.
func (c *Cache) Decide(s *Set, client *Client, op Operation, r *Resource) (deciding *Binding, claimed bool) {
	if c == nil || len(r.Name) > MaxText { // a client chooses the name, and must not fill the memory with it
		return s.Decide(*client, op, *r), s.Claims(*r)
	}
	e := c.latest.Load()
	if e == nil || !e.answers(s, client, r) {
		e = c.find(s, client, r)
		c.latest.Store(e)
	}
	return e.verdicts[op], e.claimed
}

// find returns the table's entry for a resource, and computes it on a miss.
func (c *Cache) find(s *Set, client *Client, r *Resource) *cached {
	t := c.table.Load()
	if t == nil {
		t = &cacheTable{seed: maphash.MakeSeed()}
		c.table.Store(t)
	}
	hash := maphash.String(t.seed, r.Name)
	free := &t.slots[(hash+hash>>32%cacheProbes)%cacheSlots]
	for i := range uint64(cacheProbes) {
		slot := &t.slots[(hash+i)%cacheSlots]
		e := slot.Load()
		if e == nil || e.set != s.identity {
			free = slot
			break
		}
		if e.answers(s, client, r) {
			return e
		}
	}
	e := &cached{set: s.identity, user: strings.Clone(client.User), groups: client.Groups, claimed: s.Claims(*r)}
	e.resource = Resource{Type: r.Type, Name: strings.Clone(r.Name), Unnamed: r.Unnamed} // the name may be in a request's memory
	s.decideAll(client, *r, &e.verdicts)
	free.Store(e)
	return e
}
