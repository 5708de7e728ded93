package broker

import (
	"maps"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// selfRevocationGrace is how long a login outlives its own deletion of its access token. Programs written for Iggy go on to confirm the
// deletion or to clean up. The login gains nothing that it could not have done before the deletion, and it gets no new credential. Every
// other login with the token is refused at once.
const selfRevocationGrace = 5 * time.Second

// selfRevocations holds the logins that have recently deleted their own access token through this node. Each entry costs a committed
// deletion, and adding one removes those that have expired.
type selfRevocations struct {
	mu    sync.Mutex
	until map[Identity]time.Time
}

func (s *selfRevocations) add(who Identity, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = map[Identity]time.Time{}
	}
	maps.DeleteFunc(s.until, func(_ Identity, until time.Time) bool { return !now.Before(until) })
	s.until[who] = now.Add(selfRevocationGrace)
}

func (s *selfRevocations) contains(who Identity, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.until[who])
}

// revokedBy reports whether a request deletes the access token of the login.
func (who Identity) revokedBy(cat *metadata.Catalog, q wire.Request) bool {
	deletion, ok := q.(*wire.DeletePersonalAccessToken)
	if !ok || who.Token == "" {
		return false
	}
	token := cat.TokenByHash(who.Token)
	return token != nil && token.Name == deletion.Name
}
