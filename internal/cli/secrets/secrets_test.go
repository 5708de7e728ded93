package secrets

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/zalando/go-keyring"
)

func TestStore(t *testing.T) {
	s := Store{Dir: filepath.Join(t.TempDir(), "home")}
	if _, err := s.Get("service", "a"); !errors.Is(err, ErrMissing) {
		t.Errorf("an empty store: %v", err)
	}
	if err := s.Delete("service", "a"); err != nil {
		t.Errorf("deleting nothing: %v", err)
	}
	for _, v := range []string{"one", "two"} {
		if err := s.Set("iggy:127.0.0.1:8090", "a", v); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Get("iggy:127.0.0.1:8090", "a"); err != nil || got != v {
			t.Errorf("got %q, %v", got, err)
		}
	}
	st, err := os.Stat(filepath.Join(s.Dir, ".tokens.toml"))
	if err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode of the file: %v, %v", st.Mode(), err)
	}
	if err := s.Delete("iggy:127.0.0.1:8090", "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get("iggy:127.0.0.1:8090", "a"); !errors.Is(err, ErrMissing) {
		t.Errorf("after the deletion: %v", err)
	}
}

func TestBrokenFileTellsNoSecret(t *testing.T) {
	s := Store{Dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(s.Dir, ".tokens.toml"), []byte("secret-token ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get("a", "b"); err == nil || strings.Contains(err.Error(), "secret-token") {
		t.Errorf("a broken file gives %v", err)
	}
}

func TestTokenTooLargeForTheKeyringReplacesASmallOne(t *testing.T) {
	keyring.MockInit()
	s := Store{Dir: t.TempDir(), Keyring: true, maxEntry: 2560}
	for _, token := range []string{"small", strings.Repeat("x", 7300), "small again"} {
		if err := s.Set("service", "a", token); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Get("service", "a"); err != nil || got != token {
			t.Errorf("got %.20q, %v, want %.20q", got, err, token)
		}
	}
	if all, err := s.load(); err != nil || len(all) > 0 {
		t.Errorf("the file keeps %d services: %v", len(all), err)
	}
}

func TestConcurrentChangesAreAllKept(t *testing.T) {
	s := Store{Dir: t.TempDir()}
	const writers = 16
	var writing sync.WaitGroup
	for i := range writers {
		writing.Go(func() {
			if err := s.Set(strconv.Itoa(i), "a", "token"); err != nil {
				t.Error(err)
			}
		})
	}
	writing.Wait()
	if all, err := s.load(); err != nil || len(all) != writers {
		t.Errorf("%d of %d tokens are kept: %v", len(all), writers, err)
	}
}
