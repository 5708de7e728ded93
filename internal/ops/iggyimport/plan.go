package iggyimport

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// finished is the [plan.nextUser] of an import that has created everything.
const finished = math.MaxUint32

// saveFirst follows any advice to delete something on the target.
const saveFirst = "The target may have the only copy of some messages, so first save them with `whippet backup create`"

// plan has the changes to the target's metadata.
type plan struct {
	inventory *inventory
	target    *metadata.Catalog
	topics    map[[2]uint32]*topic // by stream id and topic id
	nextUser  uint32               // no earlier run has tried to create this user, or any after it

	create []metadata.RestoreTopic
	users  []newUser
	notes  notes
}

// newPlan fails unless the target is empty, or holds an earlier import of the same source.
func newPlan(inv *inventory, target *metadata.Catalog, logins map[string]login, consumers []wire.Consumer) (*plan, error) {
	if len(inv.topics) == 0 {
		return nil, errors.New("the source has no topics to import")
	}
	p := &plan{inventory: inv, target: target, topics: map[[2]uint32]*topic{}, nextUser: nextUserOf(target)}
	for _, t := range inv.topics {
		p.topics[[2]uint32{t.stream.ID, t.ID}] = t
	}
	for s := range target.Streams() {
		if err := p.checkStream(s); err != nil {
			return nil, err
		}
	}
	if err := p.checkUsers(); err != nil {
		return nil, err
	}
	if err := p.planTopics(); err != nil {
		return nil, err
	}
	p.noteConsumers(consumers)
	p.noteGatewayGroups()
	return p, p.planUsers(logins)
}

// markPending marks an unfinished topic. The highest nextUser of all topics is above the id of every user whose creation has begun.
func markPending(t *metadata.Topic, nextUser uint32) *metadata.Topic {
	return t.WithOptions(nil, wire.Options{{Key: metadata.OptImportPending, Value: wire.Uint32Value(nextUser)}})
}

func nextUserOf(target *metadata.Catalog) (next uint32) {
	for t := range target.Topics() {
		mark, _ := t.Derived.Get(metadata.OptImportPending)
		id, err := mark.AsUint32()
		if err != nil {
			return finished
		}
		next = max(next, id)
	}
	for u := range target.Users() {
		if u.ID != metadata.RootUser && u.ID >= next { // the topic that recorded it was deleted
			return finished
		}
	}
	return next
}

func (p *plan) foreign(item string) error {
	remedy := "import into an empty cluster"
	// A foreign topic or user makes the import look finished.
	if p.nextUser != finished || slices.ContainsFunc(slices.Collect(p.target.Topics()), (*metadata.Topic).ImportPending) {
		remedy += ", or delete it on the target. " + saveFirst
	}
	return fmt.Errorf("the target's %s is not from this source, or the source has deleted or recreated it: %s", item, remedy)
}

func missing(item, flag string) error {
	return fmt.Errorf("%s was deleted on the target or is new since a final pass, and is not created now: "+
		"skip it with %s, or import into an empty cluster", item, flag)
}

func renamed(item, name string) error {
	return fmt.Errorf("the target's %s is named %q on the source: rename it on the target", item, name)
}

func (p *plan) stream(id uint32) (s source.Stream, found bool) {
	at, found := slices.BinarySearchFunc(p.inventory.streams, id, func(s source.Stream, id uint32) int { return int(s.ID) - int(id) })
	if found {
		s = p.inventory.streams[at]
	}
	return s, found
}

func (p *plan) checkStream(there *metadata.Stream) error {
	item := streamItem(there.Name)
	switch s, found := p.stream(there.ID); {
	case p.inventory.excluded[item]:
		return fmt.Errorf("the target has the excluded %s: delete it there, or do not exclude it", item)
	case !found || s.CreatedAt != there.CreatedAt:
		return p.foreign(item)
	case s.Name != there.Name:
		return renamed(item, s.Name)
	}
	for t := range there.Topics() {
		if err := p.checkTopic(topicItem(there.Name+"/"+t.Name), t); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) checkTopic(item string, there *metadata.Topic) error {
	same := func(a *partition, b metadata.Partition) bool { return a.listed.CreatedAt == b.CreatedAt }
	switch t := p.topics[[2]uint32{there.Stream, there.ID}]; {
	case p.inventory.excluded[item]:
		return fmt.Errorf("the target has the excluded %s: delete it there, or do not exclude it", item)
	case t == nil || t.CreatedAt != there.CreatedAt:
		return p.foreign(item)
	case t.Name != there.Name:
		return renamed(item, t.Name)
	case !slices.EqualFunc(t.partitions, there.Partitions, same):
		return fmt.Errorf("partitions of %s were added or deleted since the import began; %s", item, p.remedy())
	case there.PurgeMark() != [2]uint64{}:
		return fmt.Errorf("%s was purged on the target; %s", item, p.remedy())
	}
	return nil
}

// remedy says how to continue if a topic's two sides differ. The target may have the only copy of new messages, or of lost ones.
func (p *plan) remedy() string {
	if p.nextUser == finished {
		return "the import was already finished, and starting over needs an empty cluster"
	}
	return "to copy the topic again, delete it on the target. " + saveFirst
}

// in returns a topic's copy, or nil.
func (t *topic) in(target *metadata.Catalog) *metadata.Topic {
	_, there := target.Topic(wire.ID(t.stream.ID), wire.ID(t.ID))
	return there
}

func restoreEntry(s source.Stream, t *metadata.Topic) metadata.RestoreTopic {
	return metadata.RestoreTopic{Stream: metadata.Stream{ID: s.ID, Name: s.Name, CreatedAt: s.CreatedAt}, Topic: t}
}

func (p *plan) planTopics() error {
	for _, s := range p.inventory.streams {
		p.noteOptions(streamItem(s.Name), s.Options)
		if p.target.StreamByID(s.ID) != nil {
			continue
		} else if p.nextUser == finished {
			return missing(streamItem(s.Name), "--exclude-stream")
		}
		p.create = append(p.create, restoreEntry(s, nil))
	}
	for _, t := range p.inventory.topics {
		options := t.options()
		p.noteOptions(t.String(), options.unsupported)
		switch there := t.in(p.target); {
		case there == nil && p.nextUser == finished:
			return missing(t.String(), "--exclude-topic")
		case there == nil:
			p.create = append(p.create, restoreEntry(t.stream, t.pendingCopy()))
		case !there.ImportPending() && there.Config != wire.TopicOptionsOf(options.explicit, options.derived):
			p.notes.add(Kept, t.String(), "its options differ on the target")
		}
	}
	return nil
}

func (p *plan) noteOptions(item string, unsupported wire.Options) {
	for _, o := range unsupported {
		p.notes.add(NotExportable, fmt.Sprintf("option %q of %s", o.Key, item), "the import does not support it")
	}
}

func (p *plan) noteConsumers(listed []wire.Consumer) {
	found := map[wire.Consumer]bool{}
	for _, part := range p.inventory.partitions {
		for _, o := range part.offsets {
			found[o.consumer] = true
		}
	}
	for _, c := range listed {
		if !found[c] {
			p.notes.add(NotExportable, consumerItem(c), "it has no offset on the source: check its name, and write an ID without quotes")
		}
	}
	p.notes.add(NotExportable, "standalone consumers", "only those in --supplement keep their offsets")
}

// gatewayPrefix begins the name of the external group in which Iggy's Kafka gateway stores the offsets of a Kafka group.
const gatewayPrefix = "kafka.cg."

// noteGatewayGroups names the offsets that Kafka clients do not find on the target without a further step.
func (p *plan) noteGatewayGroups() {
	for _, t := range p.inventory.topics {
		for _, g := range t.groups {
			if name, found := strings.CutPrefix(g.Name, gatewayPrefix); found {
				p.notes.add(Adjusted, t.groupItem(g.Name), "after the final pass, and before its consumers start, copy its offsets to the Kafka "+
					"group %q with `whippet consumer copy --kind external-group --to-kind kafka-group`", name)
			}
		}
	}
}
