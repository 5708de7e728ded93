package credential

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"sync"
	"time"
)

const (
	// provenFor is how long a password that was right needs no Argon2id run.
	provenFor = time.Minute
	// provenMost is how many are remembered.
	provenMost = 4096
)

// proven caches recently verified passwords: when a node stops, all of its clients log in elsewhere at once, many as the same user. It
// stores MACs under a per-process key, and only briefly, because they are faster to brute-force than a password hash.
type proven struct {
	key [sha256.Size]byte

	mu   sync.Mutex
	macs map[string]proof // by hash
}

type proof struct {
	mac   [sha256.Size]byte
	until time.Time
}

func newProven() *proven {
	p := &proven{macs: map[string]proof{}}
	_, _ = rand.Read(p.key[:]) // never fails
	return p
}

func (p *proven) mac(hash, password string) (sum [sha256.Size]byte) {
	m := hmac.New(sha256.New, p.key[:])
	m.Write([]byte(hash))
	m.Write([]byte{0}) // is in no hash
	m.Write([]byte(password))
	m.Sum(sum[:0])
	return sum
}

// has reports whether the password was right for the hash lately.
func (p *proven) has(hash, password string) bool {
	mac := p.mac(hash, password)
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.macs[hash]
	return ok && time.Now().Before(known.until) && subtle.ConstantTimeCompare(mac[:], known.mac[:]) == 1
}

func (p *proven) add(hash, password string) {
	mac, now := p.mac(hash, password), time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.macs, func(_ string, known proof) bool { return !now.Before(known.until) })
	if len(p.macs) < provenMost {
		p.macs[hash] = proof{mac, now.Add(provenFor)}
	}
}
