package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"unicode/utf8"
)

// maxGroupUsers is how many users a group remembers besides its owner.
const maxGroupUsers = 8

// Caller is the user of a request.
type Caller struct {
	User User
	// Manager may use every group and transactional id.
	Manager bool
	// Check reports whether the topic of an offset still exists, purged or not, and whether the user may poll it.
	Check func(Key) (exists, allowed bool)
}

// groupTopic is a topic for which a group has committed. It outlives offsets that become void, so that a purge does not change who may
// use the group. It ends when a user deletes its offsets, or when they expire.
type groupTopic struct {
	incarnation uint64        // the highest of its commits, which tells it from a later topic with the same ids
	committed   time.Duration // the time of the last one
	offsets     int
}

func (p Partition) topic() topicID { return topicID{p.Stream, p.Topic} }

func (t groupTopic) key(id topicID) Key {
	return Key{Partition{Stream: id.stream, Topic: id.topic}, t.incarnation}
}

// size is 0 for a topic with offsets, whose estimate covers it. Voiding offsets therefore never grows a group.
func (t groupTopic) size() int {
	if t.offsets > 0 {
		return 0
	}
	return offsetOverhead
}

// putTopic adds or replaces a topic of a group.
func (s *state) putTopic(g *storedGroup, id topicID, t groupTopic) {
	growth := t.size()
	if old, ok := g.topics[id]; ok {
		growth -= old.size()
	}
	if g.topics[id] = t; growth != 0 {
		s.grow(g, growth)
	}
}

// releaseTopic removes a topic from a group, unless the group has offsets for it.
func (s *state) releaseTopic(g *storedGroup, id topicID) {
	if t, ok := g.topics[id]; ok && t.offsets == 0 {
		s.grow(g, -t.size())
		delete(g.topics, id)
	}
}

// addUser remembers a user who has committed, in place of the earliest one if there are too many.
func (g *storedGroup) addUser(user User) {
	if user != nobody && user != g.owner && !slices.Contains(g.users, user) {
		g.users = append(g.users[max(0, len(g.users)+1-maxGroupUsers):], user)
	}
}

// appendAccess encodes a group's topics and users as the records that restore them, which must precede the group's offsets. They leave
// no trace in a release that keeps neither.
func (g *storedGroup) appendAccess(dst []byte, id string) []byte {
	commit, void := logRecord{kind: recordCommit, group: id}, logRecord{kind: recordDeleteOffsets, group: id}
	byID := func(a, b topicID) int { return cmp.Or(cmp.Compare(a.stream, b.stream), cmp.Compare(a.topic, b.topic)) }
	for _, topic := range slices.SortedFunc(maps.Keys(g.topics), byID) {
		t := g.topics[topic]
		commit.offsets = append(commit.offsets, Offset{Key: t.key(topic), committed: t.committed})
		void.keys = append(void.keys, t.key(topic))
	}
	if len(g.topics) > 0 {
		dst = void.append(commit.append(dst))
	}
	for _, user := range g.users {
		dst = (&logRecord{kind: recordCommit, group: id, user: user}).append(dst)
	}
	return dst
}

// authorize admits managers, and otherwise applies [storedGroup.admits]. A group that is not logged yet belongs to its first user.
func (l *Leader) authorize(who Caller, id string) error {
	stored, active := l.state.groups[id], l.active[id]
	switch {
	case id == "" || len(id) > maxNameBytes || !utf8.ValidString(id):
		return ErrInvalidGroupID
	case who.Manager, stored == nil && (active == nil || active.owner == who.User), stored != nil && stored.admits(who):
		return nil
	}
	return ErrUnauthorized
}

// admits reports whether a user may poll all of the group's topics. For the owner one is enough, so that another user cannot lock it out
// with a commit. If none of the topics exists, the group is for its owner and for the users who have committed.
func (g *storedGroup) admits(who Caller) bool {
	var some, notAll bool
	for id, t := range g.topics {
		if exists, allowed := who.Check(t.key(id)); exists {
			some, notAll = some || allowed, notAll || !allowed
		}
	}
	if some || notAll {
		return !notAll || some && who.User == g.owner
	}
	return g.owner == nobody || who.User == g.owner || slices.Contains(g.users, who.User)
}

// authorizeDelete is authorizeWrite for deleting a group with its offsets, for which the owner too must be allowed to poll their topics.
func (l *Leader) authorizeDelete(who Caller, id string) error {
	g, err := l.state.groups[id], l.authorizeWrite(who, id)
	if err != nil || g == nil || who.Manager {
		return err
	}
	for topic, t := range g.topics {
		if exists, allowed := who.Check(t.key(topic)); t.offsets > 0 && exists && !allowed {
			return ErrUnauthorized
		}
	}
	for _, k := range g.pendingKeys() {
		if exists, allowed := who.Check(k); exists && !allowed {
			return ErrUnauthorized
		}
	}
	if l.widening[id] > 0 {
		return ErrUnavailable // the retry sees the new topic
	}
	return nil
}

// trackWidening counts a commit in l.widening until it has an outcome, unless the group has offsets for all of its topics already. It
// returns the function to call in place of reply.
func (l *Leader) trackWidening(id string, offsets []Offset, reply func(error)) func(error) {
	g := l.state.groups[id]
	if g != nil && !slices.ContainsFunc(offsets, func(o Offset) bool { return g.topics[o.topic()].offsets == 0 }) {
		return reply
	}
	l.widening[id]++
	return func(err error) {
		if l.widening[id]--; l.widening[id] == 0 {
			delete(l.widening, id)
		}
		reply(err)
	}
}
