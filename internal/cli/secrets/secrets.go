// Package secrets keeps tokens of the command line between its runs, under the names that Iggy's CLI uses in
// a keyring: a service and an account.
//
// Where there is no keyring they are kept in one file of mode 0600 beside the contexts. The file is
// replaced whole (temporary file, rename); values never appear in errors.
package secrets

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/base/textfile"
)

const file = ".tokens.toml"

// ErrMissing says that nothing is kept under a name.
var ErrMissing = errors.New("no token is stored under this name")

// Store reads and writes the tokens of one directory.
type Store struct {
	// Dir is the directory of the file; it is made on the first write.
	Dir string
	// Keyring has the system's keyring keep them, as long as it does.
	Keyring bool

	maxEntry int // if not 0, imitates a keyring that refuses longer tokens, as those of macOS and Windows do
}

// Get reads a token, or ErrMissing.
func (s Store) Get(service, account string) (string, error) {
	if token, ok := s.fromKeyring(service, account); ok {
		return token, nil
	}
	all, err := s.load()
	if err != nil {
		return "", err
	}
	if v, ok := all[service][account]; ok {
		return v, nil
	}
	return "", ErrMissing
}

// Set keeps a token; one under the same name is replaced.
func (s Store) Set(service, account, token string) error {
	if s.toKeyring(service, account, token) {
		return s.forget(service, account) // one from before there was a keyring
	}
	// The keyring may have refused only this token, for its size. An earlier one there would hide it.
	if err := s.outOfKeyring(service, account); err != nil {
		return fmt.Errorf("delete a token from the keyring: %w", err)
	}
	return s.update(func(all map[string]map[string]string) {
		if all[service] == nil {
			all[service] = map[string]string{}
		}
		all[service][account] = token
	})
}

// Delete forgets a token. It is no error when there is none.
func (s Store) Delete(service, account string) error {
	if err := s.outOfKeyring(service, account); err != nil {
		return fmt.Errorf("delete a token from the keyring: %w", err)
	}
	return s.forget(service, account)
}

// forget is Delete for the file.
func (s Store) forget(service, account string) error {
	all, err := s.load()
	if err != nil {
		return err
	}
	if _, ok := all[service][account]; !ok {
		return nil
	}
	return s.update(func(all map[string]map[string]string) {
		delete(all[service], account)
		if len(all[service]) == 0 {
			delete(all, service)
		}
	})
}

func (s Store) load() (map[string]map[string]string, error) {
	all := map[string]map[string]string{}
	path := filepath.Join(s.Dir, file)
	b, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read stored tokens: %w", err)
	}
	if toml.Unmarshal(b, &all) != nil { // its error would quote the file
		return nil, fmt.Errorf("read stored tokens: %s is malformed; delete it and log in again", path)
	}
	return all, nil
}

func (s Store) save(all map[string]map[string]string) error {
	b, err := toml.Marshal(all)
	if err != nil {
		return fmt.Errorf("store the token: %w", err)
	}
	f, err := os.CreateTemp(s.Dir, file+".*") // mode 0600
	if err != nil {
		return fmt.Errorf("store the token: %w", err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone already after the rename
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = os.Rename(f.Name(), filepath.Join(s.Dir, file))
	}
	if err != nil {
		return fmt.Errorf("store the token: %w", err)
	}
	return nil
}
