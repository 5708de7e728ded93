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
