package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// rootScramPause is the pause between two attempts of addRootScram.
const rootScramPause = time.Second

// addRootScram derives SCRAM credentials for a root user that has none, because an older release created it or SCRAM was enabled later.
// That is possible only if this node was given root's current password.
func (s *Server) addRootScram(ctx context.Context) {
	if !s.usesScram() {
		return
	}
	for ok := ctx.Err() == nil; ok; ok = clock.Sleep(ctx, rootScramPause) {
		if s.tryAddRootScram(ctx) == nil {
			return
		}
	}
}

// tryAddRootScram returns only transient errors.
func (s *Server) tryAddRootScram(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	if !s.store.SyncMetadata(ctx) {
		return errors.New("the metadata has no leader")
	}
	hash := s.machine.Catalog().UserByID(metadata.RootUser).PasswordHash
	if hash != credential.WithoutScram(hash) {
		return nil
	}
	defer s.hasher.releaseMemory()
	for _, password := range s.givenRootPasswords() {
		right, err := s.hasher.Verify(ctx, hash, password)
		if err != nil {
			return err
		}
		if !right {
			continue
		}
		body := metadata.AddRootScram{Before: hash}
		body.After, err = credential.AddScram(hash, password)
		if err != nil {
			return err
		}
		return s.commitAsNode(ctx, metadata.OpAddRootScram, body.Append(nil))
	}
	s.log.Warn(`the root user cannot log in with SCRAM: set its password again with "whippet user password"`)
	return nil
}

// givenRootPasswords lists what root's password may be, according to this node's configuration and files.
func (s *Server) givenRootPasswords() []string {
	passwords := []string{s.cfg.Root.Password, s.filedPassword()}
	if s.cfg.Root.Default {
		passwords = append(passwords, config.DefaultRootPassword)
	}
	if s.cfg.PasswordRotationFile != "" {
		rotated, _ := s.readRotationFile() // followPasswordFile reports the error
		passwords = append(passwords, rotated)
	}
	return slices.DeleteFunc(passwords, func(password string) bool { return password == "" })
}
