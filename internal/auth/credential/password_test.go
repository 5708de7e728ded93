package credential

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/auth/loginqueue"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// referenceHash is a vector of the Argon2 reference implementation (test.c: t=2, m=2^16, p=1, "password", "somesalt").
const referenceHash = "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc"

func TestVerifyReferenceVector(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	h := NewHasher(Config{})
	for _, tc := range []struct {
		name, password string
		want           bool
	}{
		{"wrong", "passwore", false},
		{"empty", "", false},
		{"right", "password", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := h.Verify(t.Context(), referenceHash, tc.password)
			if err != nil || got != tc.want {
				t.Fatalf("Verify = %v, %v; want %v", got, err, tc.want)
			}
		})
	}
}

func TestHashRoundTrip(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	h := NewHasher(Config{Rand: bytes.NewReader(bytes.Repeat([]byte{7}, 2*saltLength))})
	hash, err := h.Hash(t.Context(), "s3cret")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(hash, "$argon2id$v=19$m=19456,t=2,p=1$") {
		t.Fatalf("hash %q has another cost", hash)
	}
	if _, err := parsePHC(hash); err != nil {
		t.Fatal(err)
	}
	for password, want := range map[string]bool{"s3cret": true, "S3cret": false} {
		if got, err := h.Verify(t.Context(), hash, password); err != nil || got != want {
			t.Errorf("Verify(%q) = %v, %v", password, got, err)
		}
	}
	if right, err := h.VerifyLogin(t.Context(), Login{Name: "unknown", Password: "s3cret"}); right || err != nil {
		t.Error(right, err)
	}
	if _, err := h.Hash(t.Context(), "x"); err != nil {
		t.Error(err)
	}
	if _, err := h.Hash(t.Context(), "x"); err == nil {
		t.Error("a hash without randomness for its salt")
	}
}

func TestParseRefusesMalformed(t *testing.T) {
	good := "$argon2id$v=19$m=64,t=1,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc"
	if _, err := parsePHC(good); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"empty":            "",
		"other function":   strings.Replace(good, "argon2id", "argon2i", 1),
		"other version":    strings.Replace(good, "v=19", "v=16", 1),
		"no cost":          strings.Replace(good, "m=64,t=1,p=1", "", 1),
		"zero memory":      strings.Replace(good, "m=64", "m=0", 1),
		"too much memory":  strings.Replace(good, "m=64", "m=1048577", 1),
		"memory overflow":  strings.Replace(good, "m=64", "m=99999999999999999999", 1),
		"negative passes":  strings.Replace(good, "t=1", "t=-1", 1),
		"too many lanes":   strings.Replace(good, "p=1", "p=17", 1),
		"memory for lanes": strings.Replace(good, "m=64,t=1,p=1", "m=8,t=1,p=2", 1),
		"short salt":       strings.Replace(good, "c29tZXNhbHQ", "c29t", 1),
		"line end":         strings.Replace(good, "c29tZXNhbHQ", "c29tZX\nNhbHQ", 1),
		"padded salt":      strings.Replace(good, "c29tZXNhbHQ", "c29tZXNhbHQ==", 1),
		"short key":        good[:len(good)-30],
		"more parts":       good + "$x",
		"huge":             good + strings.Repeat("A", maxHashText),
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := parsePHC(text); !errors.Is(err, ErrMalformedHash) {
				t.Fatalf("parsePHC(%q) = %v", text, err)
			}
		})
	}
}

func TestOverloadIsBounded(t *testing.T) { virtualtime.Test(t, testOverloadIsBounded) }

// occupy takes the only worker of a queue until the test ends.
func occupy(t *testing.T, q *loginqueue.Queue) {
	go func() { _ = q.Run(t.Context(), netip.Addr{}, func() { <-t.Context().Done() }) }()
	synctest.Wait()
}

func testOverloadIsBounded(t *testing.T) {
	h := NewHasher(Config{Workers: 1})
	occupy(t, h.queue)
	if _, err := h.Hash(t.Context(), "abc"); !errors.Is(err, loginqueue.ErrBusy) {
		t.Fatalf("a caller that waited too long got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.Verify(ctx, referenceHash, "abc"); !errors.Is(err, context.Canceled) {
		t.Fatalf("a cancelled caller got %v", err)
	}
}

func TestLengths(t *testing.T) {
	for n, want := range map[int]bool{0: false, 2: false, 3: true, 50: true, 51: false, 100: false} {
		if got := ValidUsername(strings.Repeat("u", n)); got != want {
			t.Errorf("user name of %d bytes: %v", n, got)
		}
	}
	for n, want := range map[int]bool{0: false, 2: false, 3: true, 100: true, 101: false} {
		if got := ValidPassword(strings.Repeat("p", n)); got != want {
			t.Errorf("password of %d bytes: %v", n, got)
		}
	}
}

func FuzzParseHash(f *testing.F) {
	f.Add(referenceHash)
	f.Add("$argon2id$v=19$m=1,t=1,p=1$$")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePHC(text)
		if err != nil {
			if !errors.Is(err, ErrMalformedHash) {
				t.Fatalf("untyped error %v", err)
			}
			return
		}
		again, err := parsePHC(p.String())
		if err != nil || again.String() != p.String() {
			t.Fatalf("%q does not survive a round trip: %v", text, err)
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	h := NewHasher(Config{})
	hash, err := h.Hash(b.Context(), "secret")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if ok, err := h.Verify(b.Context(), hash, "secret"); err != nil || !ok {
			b.Fatal(ok, err)
		}
	}
}

// A right password that is repeated within a minute needs no run. Another password, or the same one for another hash, needs one.
func TestProvenPasswords(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		h := NewHasher(Config{Cheap: true, Workers: 1})
		var hashes []string
		for range 2 {
			hash, err := h.Hash(t.Context(), "right")
			if err != nil {
				t.Fatal(err)
			}
			hashes = append(hashes, hash)
		}
		verify := func(hash, password string) error {
			t.Helper()
			ok, err := h.Verify(t.Context(), hash, password)
			if ok != (password == "right" && err == nil) {
				t.Errorf("%q is right: %v, %v", password, ok, err)
			}
			return err
		}
		if err := verify(hashes[0], "right"); err != nil {
			t.Fatal(err)
		}
		occupy(t, h.queue)
		if err := verify(hashes[0], "right"); err != nil {
			t.Errorf("a password that was just right: %v", err)
		}
		for _, c := range [][2]string{{hashes[0], "wrong"}, {hashes[1], "right"}, {hashes[1], "wrong"}} {
			if err := verify(c[0], c[1]); !errors.Is(err, loginqueue.ErrBusy) {
				t.Errorf("%q needs no run: %v", c[1], err)
			}
		}
		time.Sleep(verdictLifetime)
		if err := verify(hashes[0], "right"); !errors.Is(err, loginqueue.ErrBusy) {
			t.Errorf("a minute later: %v", err)
		}
	})
}

// Whether a refusal needs a run must not depend on whether, or how, the user exists.
func TestWrongPasswordsAreRememberedAlikeForAllUsers(t *testing.T) {
	scram, err := AddScram("", "right")
	if err != nil {
		t.Fatal(err)
	}
	for kind, hash := range map[string]string{"ordinary": referenceHash, "external": scram, "unknown": ""} {
		virtualtime.Test(t, func(t *testing.T) {
			h := NewHasher(Config{Cheap: true, Workers: 1})
			expect := func(l Login, want error) {
				t.Helper()
				if right, err := h.VerifyLogin(t.Context(), l); right || !errors.Is(err, want) {
					t.Errorf("%s user, %+v: got %v, %v; want %v", kind, l, right, err, want)
				}
			}
			wrong := Login{Name: "app", Password: "wrong", Hash: hash}
			expect(wrong, nil)
			occupy(t, h.queue)
			expect(wrong, nil)
			expect(Login{Name: "other", Password: "wrong", Hash: hash}, loginqueue.ErrBusy)
			expect(Login{Name: "app", Password: "other", Hash: hash}, loginqueue.ErrBusy)
			expect(Login{Name: "ap", Password: "pwrong", Hash: hash}, loginqueue.ErrBusy)
			time.Sleep(verdictLifetime)
			expect(wrong, loginqueue.ErrBusy)
		})
	}
}

func TestRefusedPasswordWorksOnceItIsSet(t *testing.T) {
	h := NewHasher(Config{Cheap: true})
	for _, stored := range []string{"", "old", "new", "old"} {
		l := Login{Name: "app", Password: "new"}
		if stored != "" {
			var err error
			if l.Hash, err = h.Hash(t.Context(), stored); err != nil {
				t.Fatal(err)
			}
		}
		if right, err := h.VerifyLogin(t.Context(), l); err != nil || right != (stored == "new") {
			t.Errorf("with the password %q: %v, %v", stored, right, err)
		}
	}
}

func TestGuessesDisplaceNoRightPassword(t *testing.T) {
	v := newVerdicts()
	for i := range maxVerdicts {
		v.wrong[loginMAC{byte(i), byte(i >> 8)}] = time.Now().Add(time.Hour)
	}
	guess, valid := v.mac(Login{Password: "guess"}), v.mac(Login{Password: "valid"})
	v.add(guess, false)
	v.add(valid, true)
	if right, _ := v.lookup(valid); !right || len(v.wrong) != maxVerdicts {
		t.Errorf("the right password is remembered: %v; %d wrong ones", right, len(v.wrong))
	}
}
