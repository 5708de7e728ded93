package credential

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"
)

// A user's SCRAM credentials are stored after the Argon2id hash of the password, each after a space and in the format of RFC 5803.
// Whatever replaces the password hash therefore ends them.
//
// A credential is either derived, by [AddScram] from the user's password, or explicit: a Kafka client has set it for one mechanism. An
// explicit one is followed by its mechanism and explicitMark. Older releases ignore that field, and delete it with the credential.
const explicitMark = "$explicit"

// ScramMechanism is the SASL name of a SCRAM variant.
type ScramMechanism string

// The supported mechanisms.
const (
	ScramSHA256 ScramMechanism = "SCRAM-SHA-256"
	ScramSHA512 ScramMechanism = "SCRAM-SHA-512"
)

var scramMechanisms = []ScramMechanism{ScramSHA256, ScramSHA512}

// Limits of a SCRAM credential. Those of the iterations are Kafka's; its clients refuse fewer.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
	MaxScramSalt       = 255
)

// Hash returns a new instance of the mechanism's hash function.
func (m ScramMechanism) Hash() hash.Hash {
	if m == ScramSHA512 {
		return sha512.New()
	}
	return sha256.New()
}

// Scram is what a server stores to verify a SCRAM login (RFC 5802).
type Scram struct {
	Mechanism                  ScramMechanism
	Iterations                 int
	Salt, StoredKey, ServerKey []byte
}

// NewScram derives a credential from the salted password, which is the PBKDF2 of the password.
func NewScram(m ScramMechanism, iterations int, salt, salted []byte) Scram {
	key := func(label string) []byte {
		mac := hmac.New(m.Hash, salted)
		mac.Write([]byte(label))
		return mac.Sum(nil)
	}
	stored := m.Hash()
	stored.Write(key("Client Key"))
	return Scram{m, iterations, slices.Clone(salt), stored.Sum(nil), key("Server Key")}
}

// UnknownScram returns a credential that no password matches, and that looks like one of [AddScram]. seed has at least 16 bytes.
func UnknownScram(m ScramMechanism, seed []byte) Scram {
	return NewScram(m, MinScramIterations, seed[:saltLength], []byte(rand.Text()))
}

// AddScram adds the credentials of both mechanisms to the hash of a password. Like Kafka, it does not normalize the password.
func AddScram(passwordHash, password string) (string, error) {
	for _, m := range scramMechanisms {
		salt := make([]byte, saltLength)
		_, _ = rand.Read(salt) // never fails
		salted, err := pbkdf2.Key(m.Hash, password, salt, MinScramIterations, m.Hash().Size())
		if err != nil {
			return "", fmt.Errorf("derive the %s credential: %w", m, err)
		}
		passwordHash = ReplaceScram(passwordHash, m, NewScram(m, MinScramIterations, salt, salted).String())
	}
	return passwordHash, nil
}

// String returns the stored form.
func (s Scram) String() string {
	text := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", s.Mechanism, s.Iterations, text(s.Salt), text(s.StoredKey), text(s.ServerKey))
}

// FindScram returns the credential of a mechanism that is stored with a password hash.
func FindScram(passwordHash string, m ScramMechanism) (s Scram, found bool) {
	for text := range strings.FieldsSeq(passwordHash) {
		fields := strings.FieldsFunc(text, func(r rune) bool { return r == '$' || r == ':' })
		if len(fields) != 5 || fields[0] != string(m) {
			continue
		}
		iterations, err := strconv.Atoi(fields[1])
		s, found = Scram{Mechanism: m, Iterations: iterations}, err == nil
		for i, into := range []*[]byte{&s.Salt, &s.StoredKey, &s.ServerKey} {
			*into, err = base64.StdEncoding.DecodeString(fields[2+i])
			found = found && err == nil
		}
	}
	return s, found
}

// ReplaceScram returns a password hash with another credential of a mechanism, or without one if stored is empty.
func ReplaceScram(passwordHash string, m ScramMechanism, stored string) string {
	kept := slices.DeleteFunc(strings.Split(passwordHash, " "), func(text string) bool { return strings.HasPrefix(text, string(m)+"$") })
	return strings.TrimSuffix(strings.Join(kept, " ")+" "+stored, " ")
}

// WithoutScram returns only the hash of the password.
func WithoutScram(passwordHash string) string {
	passwordHash, _, _ = strings.Cut(passwordHash, " SCRAM-")
	return passwordHash
}

// SetExplicitScram is [ReplaceScram] for an explicit credential.
func SetExplicitScram(passwordHash string, m ScramMechanism, stored string) string {
	if stored != "" {
		stored += " " + string(m) + explicitMark
	}
	return ReplaceScram(passwordHash, m, stored)
}

// OnlyExplicitScram returns a password hash without the Argon2id hash and the derived credentials.
//
// Older releases did not mark explicit credentials. Those are recognized by a salt length or an iteration count that [AddScram] does not
// use. Any other counts as derived, since keeping it could keep an old password valid.
func OnlyExplicitScram(passwordHash string) (explicit string) {
	for _, m := range scramMechanisms {
		s, found := FindScram(passwordHash, m)
		marked := slices.Contains(strings.Fields(passwordHash), string(m)+explicitMark)
		if found && (marked || len(s.Salt) != saltLength || s.Iterations != MinScramIterations) {
			explicit = SetExplicitScram(explicit, m, s.String())
		}
	}
	return explicit
}
