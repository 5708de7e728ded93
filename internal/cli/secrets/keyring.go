package secrets

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"github.com/zalando/go-keyring"

	"github.com/whippetmq/whippet/internal/base/units"
)

// HasKeyring reports whether the system may have a keyring for this user. WHIPPET_KEYRING=off says that it has none.
func HasKeyring(getenv func(string) string) bool {
	switch on, err := units.ParseBool(getenv("WHIPPET_KEYRING")); {
	case err == nil && !on:
		return false
	case runtime.GOOS == "darwin", runtime.GOOS == "windows":
		return true
	case getenv("DBUS_SESSION_BUS_ADDRESS") != "":
		return true
	}
	// Without a bus the library would start one, which would never be stopped.
	dir := getenv("XDG_RUNTIME_DIR")
	_, err := os.Stat(filepath.Join(dir, "bus"))
	return dir != "" && err == nil
}

// fromKeyring reads a token. What the keyring does not tell, whatever the reason, may be in the file.
func (s Store) fromKeyring(service, account string) (string, bool) {
	if !s.Keyring {
		return "", false
	}
	token, err := keyring.Get(service, account)
	return token, err == nil && token != ""
}

// toKeyring reports whether the keyring has taken a token.
func (s Store) toKeyring(service, account, token string) bool {
	fits := s.maxEntry == 0 || len(token) <= s.maxEntry
	return s.Keyring && fits && keyring.Set(service, account, token) == nil
}

// outOfKeyring forgets a token there.
func (s Store) outOfKeyring(service, account string) error {
	if _, kept := s.fromKeyring(service, account); !kept {
		return nil
	}
	if err := keyring.Delete(service, account); err != nil && !errors.Is(err, keyring.ErrNotFound) {
		return err
	}
	return nil
}
