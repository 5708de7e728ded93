package source

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// issueTimeout limits a request for a credential. It is shorter than the check of a new mirror, which thus learns the cause.
	issueTimeout = 7 * time.Second
	// issuePause is the least time between two such requests.
	issuePause = time.Second
	// maxReuse limits how long a revoked or replaced credential is still presented.
	maxReuse = 5 * time.Minute
)

// credentialCache renews a credential after half of its lifetime. A session ends with its credential, and franz-go logs in again shortly
// before that, so it must then get a newer one. While renewals fail, the old credential is used until it expires.
type credentialCache[T any] struct {
	issue func(context.Context) (_ T, expires time.Time, _ error)

	turn             *semaphore.Weighted // guards the fields below, and is held during a request
	current          T
	failure          error // of the last request
	renewAt, expires time.Time
}

func newCredentialCache[T any](issue func(context.Context) (T, time.Time, error)) *credentialCache[T] {
	return &credentialCache[T]{issue: issue, turn: semaphore.NewWeighted(1)}
}

func (c *credentialCache[T]) get(ctx context.Context) (none T, _ error) {
	if err := c.turn.Acquire(ctx, 1); err != nil {
		return none, err
	}
	defer c.turn.Release(1)
	if !time.Now().Before(c.renewAt) {
		limited, cancel := context.WithTimeout(ctx, issueTimeout)
		defer cancel()
		issued, expires, err := c.issue(limited)
		if ctx.Err() != nil { // this client has closed, which is no failure for the others
			return none, ctx.Err()
		}
		if c.failure = err; err == nil {
			c.current, c.expires = issued, expires
		}
		c.renewAt = time.Now().Add(min(max(time.Until(c.expires)/2, issuePause), maxReuse))
	}
	if c.failure != nil && !time.Now().Before(c.expires) {
		return none, c.failure
	}
	return c.current, nil
}
