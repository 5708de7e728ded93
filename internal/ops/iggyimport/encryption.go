package iggyimport

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const maxConfigSize = 1 << 20

// checkEncryption refuses to store in plain text what the source may encrypt at rest. Iggy decrypts messages when they are read.
func (r *run) checkEncryption(ctx context.Context) error {
	if r.AllowUnencrypted {
		return nil
	}
	encrypted, unknown := r.sourceEncrypts(ctx)
	if !encrypted && unknown == nil {
		return nil
	}
	const remedy = "set encryption.enabled on the target's nodes, or add --allow-unencrypted"
	switch enabled, err := encryptionEnabled(r.target.Snapshot(ctx, wire.SnapshotStored, wire.SnapshotServerConfig)); {
	case err != nil:
		return fmt.Errorf("cannot tell whether the target encrypts messages (%w): to import anyway, add --allow-unencrypted", err)
	case enabled:
		return nil
	case unknown != nil:
		return fmt.Errorf("cannot tell whether the source encrypts messages (%w): give its user read_servers, %s", unknown, remedy)
	}
	return errors.New("the source encrypts messages at rest, and the target does not: " + remedy)
}

func (r *run) sourceEncrypts(ctx context.Context) (bool, error) {
	if from := r.readers[0]; !from.Protocol012() {
		return encryptionEnabled(from.ConfigSnapshot(ctx))
	}
	return slices.ContainsFunc(r.inventory.streams, func(s source.Stream) bool {
		key, _ := s.Derived.Get(metadata.OptEncryptionSource)
		return string(key.Data) != "none"
	}), nil
}

// encryptionEnabled reads the result of a request for a diagnostic snapshot of the configuration.
func encryptionEnabled(snapshot []byte, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	archive, err := zip.NewReader(bytes.NewReader(snapshot), int64(len(snapshot)))
	if err != nil {
		return false, err
	}
	file, err := archive.Open("server_config.txt")
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // only read
	type section struct{ Enabled *bool }
	var config struct {
		Encryption section
		System     struct{ Encryption section } // in pre-releases of Iggy 0.9
	}
	if err := toml.NewDecoder(io.LimitReader(file, maxConfigSize)).Decode(&config); err != nil {
		return false, err
	}
	if enabled := cmp.Or(config.Encryption.Enabled, config.System.Encryption.Enabled); enabled != nil {
		return *enabled, nil
	}
	return false, errors.New("its configuration lacks encryption.enabled")
}
