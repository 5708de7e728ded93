package credential

import (
	"context"
	"crypto/pbkdf2"
	"crypto/subtle"
	"unicode/utf8"
)

// MaxExternalName is the length in bytes of the longest name of an external user, which may be the subject of a certificate.
const MaxExternalName = 255

// ValidExternalName reports whether an external user can have a name. That includes every name of [ValidUsername] in UTF-8.
func ValidExternalName(name string) bool {
	return name != "" && len(name) <= MaxExternalName && utf8.ValidString(name)
}

// verifyExternal is [Hasher.Verify] for a user who has at most SCRAM credentials. They may be of different passwords, and either is right.
// It also does the work of an Argon2id hash, so that neither the time of the answer nor the rate of guesses is that of a cheaper check.
func (h *Hasher) verifyExternal(ctx context.Context, stored, password string) (right bool, err error) {
	if h.proven.has(stored, password) {
		return true, nil
	}
	err = h.run(ctx, h.dummy, func() {
		for _, m := range []ScramMechanism{ScramSHA256, ScramSHA512} {
			if s, found := FindScram(stored, m); found && s.matches(password) {
				right = true
				h.proven.add(stored, password)
				return
			}
		}
		h.dummy.matches(password)
	})
	return right, err
}

func (s Scram) matches(password string) bool {
	salted, err := pbkdf2.Key(s.Mechanism.Hash, password, s.Salt, s.Iterations, s.Mechanism.Hash().Size())
	return err == nil && subtle.ConstantTimeCompare(NewScram(s.Mechanism, s.Iterations, s.Salt, salted).StoredKey, s.StoredKey) == 1
}
