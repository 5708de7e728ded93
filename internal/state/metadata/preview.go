package metadata

import "github.com/whippetmq/whippet/wire"

// WithOptions returns the topic as an UpdateTopic with these options would leave it.
func (c *Catalog) WithOptions(t *Topic, options wire.Options) (*Topic, error) {
	patch, err := newPatch(options)
	if err != nil {
		return nil, err
	}
	if !patch.fits(t, c.version) {
		return nil, wire.ErrInvalidTopicSize
	}
	next := *t
	patch.apply(&next)
	return &next, CheckTiering(t, &next)
}

// WithConfigs returns the queue as a PutQueue with these configs would leave it.
func (q *Queue) WithConfigs(changes map[string]string) (*Queue, error) {
	next := *q
	err := next.configure(changes)
	return &next, err
}
