package credential

import (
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

// matchesScram checks the password of a user who has at most SCRAM credentials. They may be of different passwords, and either is right.
// A wrong one also costs an Argon2id hash, so that neither the time of the answer nor the rate of guesses is that of a cheaper check.
func (h *Hasher) matchesScram(stored, password string) bool {
	for _, m := range scramMechanisms {
		if s, found := FindScram(stored, m); found && s.matches(password) {
			return true
		}
	}
	h.dummy.matches(password)
	return false
}

func (s Scram) matches(password string) bool {
	salted, err := pbkdf2.Key(s.Mechanism.Hash, password, s.Salt, s.Iterations, s.Mechanism.Hash().Size())
	return err == nil && subtle.ConstantTimeCompare(NewScram(s.Mechanism, s.Iterations, s.Salt, salted).StoredKey, s.StoredKey) == 1
}
