package server

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// keysName is the file with the ids of the keys that messages of the data directory may need, one a line.
const keysName = "keys"

// makeKeys takes the keys of messages from the configuration.
func (s *Server) makeKeys() error {
	keys, err := s.cfg.Crypt.Keys()
	if err != nil {
		return err
	}
	s.secrets = keys
	s.keys, err = record.NewKeys(keys...)
	if err == nil && s.cfg.Crypt.Enabled {
		s.keys.Begin()
		s.log.Info("messages are encrypted", "key", s.keys.IDs()[0].String())
	}
	return err
}

// checkKeys refuses to start without a key that messages need, and notes those that messages may need from now on. That is before any
// message is written, so no key is forgotten by a crash.
func (s *Server) checkKeys() error {
	name := filepath.Join(s.cfg.Path, keysName)
	noted, err := vfs.ReadFile(s.fs, name, 1<<20)
	if err != nil && !vfs.IsNotExist(err) {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if err == nil || len(s.keys.IDs()) > 0 { // a node that never had a key is spared the checks
		s.keys.WatchMissing(s.missingKeyRecorder(name))
	}
	var given strings.Builder
	for _, id := range s.keys.IDs() {
		fmt.Fprintln(&given, id)
	}
	for line := range strings.FieldsSeq(string(noted)) {
		var id record.KeyID
		b, _ := hex.DecodeString(line) // a corrupt line yields an id that no message has
		copy(id[:], b)
		if s.keys.Has(id) {
			continue
		}
		s.log.Info("an encryption key was removed from the configuration; scanning for messages that need it", "key", id.String())
		file, offset, err := segment.FindKey(s.fs, s.cfg.Path, id)
		if err != nil {
			return fmt.Errorf("scan for messages encrypted with key %s: %w", id, err)
		}
		if file != "" {
			return fmt.Errorf("encryption.key: key %s is missing: messages from offset %d in %s are encrypted with it; configured keys: %s "+
				"(keep the key until retention has deleted these messages, or a compaction pass has rewritten them)",
				id, offset, file, cmp.Or(strings.Join(strings.Fields(given.String()), ", "), "none"))
		}
		if dir, err := store.FindObjectKey(s.fs, s.cfg.Path, id); err != nil {
			return fmt.Errorf("scan for objects encrypted with key %s: %w", id, err)
		} else if dir != "" {
			return fmt.Errorf("encryption.key: key %s is missing: the partition in %s has messages in the object store that are encrypted with it "+
				"(keep the key until retention has deleted them)", id, dir)
		}
	}
	if given.String() == string(noted) {
		return nil
	}
	if err := vfs.ReplaceFile(s.fs, name, []byte(given.String())); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// missingKeyRecorder returns the function that notes a key which is not configured, when another node sends messages that need it. The
// next start then looks for those messages.
func (s *Server) missingKeyRecorder(name string) func(record.KeyID) {
	var mu sync.Mutex
	seen := map[record.KeyID]bool{}
	return func(id record.KeyID) {
		mu.Lock()
		defer mu.Unlock()
		if seen[id] {
			return
		}
		seen[id] = true
		s.log.Error("storing messages whose key is not in encryption.key; add it before the next start", "key", id.String())
		noted, err := vfs.ReadFile(s.fs, name, 1<<20)
		if err == nil {
			err = vfs.ReplaceFile(s.fs, name, fmt.Appendln(noted, id))
		}
		if err != nil {
			s.log.Error("failed to record a missing encryption key", "key", id.String(), "error", err)
		}
	}
}
