package metadata

import "slices"

// maxOrphanedQueues bounds Catalog.orphans. The oldest is forgotten first.
const maxOrphanedQueues = 1024

// orphanedQueue remembers a native queue whose topic was deleted. Workers subscribe to a recreated topic by themselves. Without this
// record they would get a queue with the defaults: unordered, without dead letters, and for Kafka's clients past the waiting messages.
//
// An orphan is not listed, and takes neither a slot nor a name.
type orphanedQueue struct {
	topic string // its Kafka name
	queue *Queue // without topics
}

// orphanQueue remembers a queue of a topic that is being deleted.
func (c *change) orphanQueue(q Queue, t *Topic) {
	if !q.Native || !c.catalog.Supports(v12StableQueueSettings) {
		return
	}
	q.topics = nil
	c.forgetOrphans(q.Name, t)
	kept := c.catalog.orphans[max(0, len(c.catalog.orphans)+1-maxOrphanedQueues):]
	c.catalog.orphans = append(slices.Clip(kept), orphanedQueue{t.Kafka.Name, &q})
}

// forgetOrphans forgets a queue for the name of t, or for all topics if t is nil.
func (c *change) forgetOrphans(queue string, t *Topic) {
	c.catalog.orphans = slices.DeleteFunc(slices.Clone(c.catalog.orphans), func(o orphanedQueue) bool { return o.matches(queue, t) })
}

func (o orphanedQueue) matches(queue string, t *Topic) bool {
	return o.queue.Name == queue && (t == nil || o.topic == t.Kafka.Name)
}

// resumedQueue returns the orphan that a worker's subscription to t continues, or nil. An explicit creation, or a request with configs,
// continues none.
func (o *PutQueue) resumedQueue(c *Catalog, t *Topic) *Queue {
	if t == nil || !o.Create || !o.Update || len(o.Configs) > 0 {
		return nil
	}
	return c.OrphanedQueue(t.Kafka.Name, o.Name)
}

// OrphanedQueue returns a queue as it was when the topic with a Kafka name was deleted, or nil.
func (c *Catalog) OrphanedQueue(topic, name string) *Queue {
	for _, orphan := range c.orphans {
		if orphan.topic == topic && orphan.queue.Name == name {
			return orphan.queue
		}
	}
	return nil
}
