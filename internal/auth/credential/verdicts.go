package credential

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"
	"time"
)

const (
	// verdictLifetime is how long a login that is repeated needs no Argon2id run.
	verdictLifetime = time.Minute
	// maxVerdicts bounds the right passwords and, separately, the wrong ones, so that guesses cannot displace right passwords.
	maxVerdicts = 4096
)

// verdicts caches the results of recent password checks. When a node stops, all of its clients log in elsewhere at once, many as the same
// user. And after a password has changed, an application may repeat the old one for hours.
//
// It stores MACs under a per-process key, and only briefly, because they are faster to brute-force than a password hash.
type verdicts struct {
	key [sha256.Size]byte

	mu           sync.Mutex
	right, wrong map[loginMAC]time.Time // when each expires
}

type loginMAC [sha256.Size]byte

func newVerdicts() *verdicts {
	v := &verdicts{right: map[loginMAC]time.Time{}, wrong: map[loginMAC]time.Time{}}
	_, _ = rand.Read(v.key[:]) // never fails
	return v
}

// mac includes the name because unknown users have no hash. If they shared a verdict, a quick refusal would show that a name is unknown.
func (v *verdicts) mac(l Login) (sum loginMAC) {
	m := hmac.New(sha256.New, v.key[:])
	for _, field := range []string{l.Name, l.Hash, l.Password} {
		m.Write(binary.AppendUvarint(nil, uint64(len(field))))
		m.Write([]byte(field))
	}
	m.Sum(sum[:0])
	return sum
}

func (v *verdicts) lookup(mac loginMAC) (right, known bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	right = now.Before(v.right[mac])
	return right, right || now.Before(v.wrong[mac])
}

func (v *verdicts) add(mac loginMAC, right bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	for _, set := range []map[loginMAC]time.Time{v.right, v.wrong} {
		maps.DeleteFunc(set, func(_ loginMAC, expires time.Time) bool { return !now.Before(expires) })
	}
	set := v.wrong
	if right {
		set = v.right
	}
	if len(set) < maxVerdicts {
		set[mac] = now.Add(verdictLifetime)
	}
}
