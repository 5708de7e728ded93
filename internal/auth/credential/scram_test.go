package credential

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"reflect"
	"testing"
)

// The exchange is the example of RFC 7677.
func TestScramKeys(t *testing.T) {
	const (
		nonce       = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
		authMessage = "n=user,r=rOprNGfwEbeRWgbNEkqO," + nonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws," + nonce
	)
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, _ := pbkdf2.Key(sha256.New, "pencil", salt, 4096, sha256.Size)
	s := NewScram(ScramSHA256, 4096, salt, salted)
	signature := hmac.New(sha256.New, s.ServerKey)
	signature.Write([]byte(authMessage))
	if got := base64.StdEncoding.EncodeToString(signature.Sum(nil)); got != "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Errorf("server signature %s", got)
	}

	const password = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$a2V5a2V5"
	other := UnknownScram(ScramSHA512, salt)
	stored := ReplaceScram(ReplaceScram(password, ScramSHA256, s.String()), ScramSHA512, other.String())
	if got, found := FindScram(stored, ScramSHA256); !found || !reflect.DeepEqual(got, s) || WithoutScram(stored) != password {
		t.Errorf("found %v in %s", got, stored)
	}
	if got := ReplaceScram(stored, ScramSHA256, ""); got != password+" "+other.String() {
		t.Errorf("after the deletion: %s", got)
	}
}

// Older releases stored explicit credentials without a mark.
func TestExplicitScramIsToldFromDerived(t *testing.T) {
	const password = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$a2V5a2V5"
	derived, err := AddScram(password, "pencil")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name             string
		set              func(string, ScramMechanism, string) string
		salt, iterations int
		kept             bool
	}{
		{"marked", SetExplicitScram, 16, 4096, true},
		{"unmarked, with the salt of Kafka's tools", ReplaceScram, 26, 4096, true},
		{"unmarked, with more iterations", ReplaceScram, 16, 8192, true},
		{"unmarked and ambiguous", ReplaceScram, 16, 4096, false},
	} {
		s := NewScram(ScramSHA512, tt.iterations, make([]byte, tt.salt), []byte("salted"))
		stored := tt.set(derived, ScramSHA512, s.String())
		explicit := OnlyExplicitScram(stored)
		if got, found := FindScram(explicit, ScramSHA512); found != tt.kept || found && got.String() != s.String() {
			t.Errorf("%s: kept %q", tt.name, explicit)
		}
		if rest := ReplaceScram(explicit, ScramSHA512, ""); rest != "" {
			t.Errorf("%s: also kept %q", tt.name, rest)
		}
	}
}
