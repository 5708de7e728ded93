package credential

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/whippetmq/whippet/internal/auth/loginqueue"
	"github.com/whippetmq/whippet/internal/base/memory"
)

// Cost of a new hash: the defaults of the library that Iggy's server uses, so that hashes can be moved.
const (
	memoryKiB  = 19456
	passes     = 2
	lanes      = 1
	cheapKiB   = 8 // the least that Argon2 takes for a lane
	saltLength = 16
	keyLength  = 32
)

// Bounds of what is accepted from a stored hash. A hash is ours or was imported by an administrator; the bounds keep a broken one
// from taking the node's memory.
const (
	maxMemoryKiB = 1 << 20
	maxPasses    = 64
	maxLanes     = 16
	minSalt      = 8
	maxSalt      = 64
	minKey       = 16
	maxKey       = 64
	maxHashText  = 512
)

// Lengths of a user name and of a password in bytes.
const (
	MinUsername = 3
	MaxUsername = 50
	MinPassword = 3
	MaxPassword = 100
)

// ValidUsername reports whether the length of a user name is within its bounds.
func ValidUsername(name string) bool { return len(name) >= MinUsername && len(name) <= MaxUsername }

// ValidPassword reports whether the length of a password is within its bounds. A password outside them can never be right, so a
// login answers without hashing it.
func ValidPassword(password string) bool {
	return len(password) >= MinPassword && len(password) <= MaxPassword
}

// ErrMalformedHash means that a stored hash is not an Argon2id hash within this package's bounds.
var ErrMalformedHash = errors.New("malformed password hash")

// Config of a [Hasher]. A zero field takes the default.
type Config struct {
	// Workers, Queue and Wait are the [loginqueue.Limits] Workers, Waiting and Wait of the hasher's queue.
	Workers, Queue int
	Wait           time.Duration
	// Memory is the account that every run is charged to; default: one for a process without a memory limit.
	Memory *memory.Account
	// Rand gives salts; default: [rand.Reader].
	Rand io.Reader
	// Cheap makes new hashes that cost next to nothing and protect nothing, for tests that are not about passwords.
	Cheap bool
}

// Hasher hashes and verifies passwords with bounded concurrency. All methods may be called from any goroutine. It owns no goroutine
// and needs no closing.
type Hasher struct {
	cfg      Config
	queue    *loginqueue.Queue
	dummy    phc // also the cost of new hashes
	verdicts *verdicts
}

// NewHasher makes a [Hasher].
func NewHasher(cfg Config) *Hasher {
	if cfg.Memory == nil {
		cfg.Memory = &memory.New(memory.Unlimited, 1, 0)[memory.Passwords]
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Reader
	}
	cost := phc{memory: memoryKiB, passes: passes, lanes: lanes}
	if cfg.Cheap {
		cost.memory, cost.passes = cheapKiB, 1
	}
	// The key is never compared with success: verification against the dummy returns false whatever comes out.
	cost.salt, cost.key = make([]byte, saltLength), make([]byte, keyLength)
	queue := loginqueue.New(loginqueue.Limits{Workers: cfg.Workers, Waiting: cfg.Queue, Wait: cfg.Wait})
	return &Hasher{cfg: cfg, queue: queue, dummy: cost, verdicts: newVerdicts()}
}

// Queue returns the queue in which the hashes run, so that other work before a login can share it.
func (h *Hasher) Queue() *loginqueue.Queue { return h.queue }

// Hash returns the PHC string of an Argon2id hash of password under a fresh salt. Errors: [loginqueue.ErrBusy], the context's, or the
// random source's. The length of the password is the caller's to check.
func (h *Hasher) Hash(ctx context.Context, password string) (string, error) {
	salt := make([]byte, saltLength)
	if _, err := io.ReadFull(h.cfg.Rand, salt); err != nil {
		return "", fmt.Errorf("salt of a password hash: %w", err)
	}
	p := h.dummy
	p.salt = salt
	if err := h.run(ctx, netip.Addr{}, p, func() { p.key = p.derive(password, keyLength) }); err != nil {
		return "", err
	}
	return p.String(), nil
}

// Login is a client's attempt to log in with a password.
type Login struct {
	From           netip.Addr
	Name, Password string
	// Hash is what is stored for the user, or empty if no user has the name. Without a PHC string in it, its SCRAM credentials decide.
	Hash string
}

// Verify is [Hasher.VerifyLogin] for the node itself, or for a client that has logged in.
func (h *Hasher) Verify(ctx context.Context, hash, password string) (bool, error) {
	return h.VerifyLogin(ctx, Login{Hash: hash, Password: password})
}

// VerifyLogin reports whether the password is right. Errors: [loginqueue.ErrBusy], the context's, [ErrMalformedHash]; with an error the
// verdict is always false.
func (h *Hasher) VerifyLogin(ctx context.Context, l Login) (bool, error) {
	cost := h.dummy
	matches := func(password string) bool { return h.matchesScram(l.Hash, password) }
	if text := WithoutScram(l.Hash); text != "" {
		stored, err := parsePHC(text)
		if err != nil {
			return false, err
		}
		cost = stored
		matches = stored.matches
	}
	mac := h.verdicts.mac(l)
	right, known := h.verdicts.lookup(mac)
	if known {
		return right, nil
	}
	err := h.run(ctx, l.From, cost, func() {
		right, known = h.verdicts.lookup(mac) // the same login may have been ahead in the queue
		if !known {
			right = matches(l.Password)
			h.verdicts.add(mac, right)
		}
	})
	return right, err
}

// run calls compute once it has a worker and the memory that a hash with p's parameters takes. Only running hashes hold that memory.
func (h *Hasher) run(ctx context.Context, from netip.Addr, p phc, compute func()) error {
	wait, cancel := context.WithTimeout(ctx, h.queue.Limits().Wait)
	defer cancel()
	size := int64(p.memory) << 10
	computed := false
	err := h.queue.Run(ctx, from, func() {
		if h.cfg.Memory.TakeWhenFree(size, wait.Done()) {
			defer h.cfg.Memory.Give(size)
			compute()
			computed = true
		}
	})
	if !computed {
		return fmt.Errorf("password hash: %w", cmp.Or(err, ctx.Err(), loginqueue.ErrBusy))
	}
	return nil
}

// phc is a parsed `$argon2id$v=19$m=..,t=..,p=..$salt$key`.
type phc struct {
	memory, passes uint32
	lanes          uint8
	salt, key      []byte
}

func (p phc) derive(password string, length uint32) []byte {
	return argon2.IDKey([]byte(password), p.salt, p.passes, p.memory, p.lanes, length)
}

func (p phc) matches(password string) bool {
	key := p.derive(password, uint32(len(p.key))) // parsePHC bounds the length
	return subtle.ConstantTimeCompare(key, p.key) == 1
}

// String writes the PHC form.
func (p phc) String() string {
	enc := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, p.memory, p.passes, p.lanes,
		enc.EncodeToString(p.salt), enc.EncodeToString(p.key))
}

func parsePHC(text string) (phc, error) {
	if len(text) > maxHashText {
		return phc{}, fmt.Errorf("%w: %d bytes long", ErrMalformedHash, len(text))
	}
	if strings.ContainsAny(text, "\r\n") { // which the base64 decoder would skip, even in strict mode
		return phc{}, fmt.Errorf("%w: line end", ErrMalformedHash)
	}
	parts := strings.Split(text, "$")
	if len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" {
		return phc{}, fmt.Errorf("%w: not argon2id", ErrMalformedHash)
	}
	if parts[2] != "v="+strconv.Itoa(argon2.Version) {
		return phc{}, fmt.Errorf("%w: version %q", ErrMalformedHash, parts[2])
	}
	cost := strings.Split(parts[3], ",")
	if len(cost) != 3 {
		return phc{}, fmt.Errorf("%w: cost %q", ErrMalformedHash, parts[3])
	}
	m, err := parameter(cost[0], "m=", maxMemoryKiB)
	if err != nil {
		return phc{}, err
	}
	t, err := parameter(cost[1], "t=", maxPasses)
	if err != nil {
		return phc{}, err
	}
	l, err := parameter(cost[2], "p=", maxLanes)
	if err != nil {
		return phc{}, err
	}
	if m < 8*l {
		return phc{}, fmt.Errorf("%w: %d KiB for %d lanes", ErrMalformedHash, m, l)
	}
	salt, err := base64.RawStdEncoding.Strict().DecodeString(parts[4])
	if err != nil || len(salt) < minSalt || len(salt) > maxSalt {
		return phc{}, fmt.Errorf("%w: salt", ErrMalformedHash)
	}
	key, err := base64.RawStdEncoding.Strict().DecodeString(parts[5])
	if err != nil || len(key) < minKey || len(key) > maxKey {
		return phc{}, fmt.Errorf("%w: key", ErrMalformedHash)
	}
	return phc{memory: m, passes: t, lanes: uint8(l), salt: salt, key: key}, nil // bounded by maxLanes
}

func parameter(text, prefix string, limit uint32) (uint32, error) {
	digits, ok := strings.CutPrefix(text, prefix)
	n, err := strconv.ParseUint(digits, 10, 32)
	if !ok || err != nil || n == 0 || n > uint64(limit) {
		return 0, fmt.Errorf("%w: cost %q", ErrMalformedHash, text)
	}
	return uint32(n), nil
}
