package server_test

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// unpack gives the files of a diagnostic archive.
func unpack(t *testing.T, packed []byte) map[string]string {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, f := range r.File {
		rc, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(rc)
		if err != nil {
			t.Fatal(err)
		}
		out[f.Name] = string(text)
	}
	return out
}

// TestSnapshot: a diagnostic archive tells of the log, the settings and the machine, and no secret and no message.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	const secret = "never-to-be-seen-by-anybody-else"
	s := fleet.Start(t, func(c *server.Config) {
		c.HTTP.JWT.EncodingSecret, c.HTTP.JWT.DecodingSecret = secret, secret
		c.Logging.FileEnabled, c.Logging.MaxFileSize = true, 2000 // of several files
	}, fleet.WithLogger(nil))
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	r.Send(stream, topic, wire.PartitionID(0), secret)
	r.Must(&wire.CreateUser{Username: "bob", Password: secret}, nil)
	var token wire.RawToken
	r.Must(&wire.CreatePersonalAccessToken{Name: "t"}, &token)
	for range 20 {
		r.Must(&wire.UpdateStream{Stream: stream, Name: "s"}, nil)
	}

	program := filepath.Base(os.Args[0])
	program = program[:min(len(program), 15)] // the kernel truncates process names
	take := func(c wire.SnapshotCompression, types ...wire.SnapshotType) map[string]string {
		t.Helper()
		var archive wire.Snapshot
		r.Must(&wire.GetSnapshot{Compression: c, Types: types}, &archive)
		return unpack(t, archive.ZIP)
	}
	for _, c := range []wire.SnapshotCompression{wire.SnapshotStored, wire.SnapshotDeflated} {
		files := take(c, wire.SnapshotAll)
		for name, part := range map[string]string{
			"filesystem_overview.txt": "streams/0/topics/0/partitions", "process_list.txt": " " + program + "\n", "resource_usage.txt": "MemTotal",
			"server_logs.txt": "node started", "server_config.txt": "[logging]",
		} {
			if !strings.Contains(files[name], part) {
				t.Errorf("%s lacks %q:\n%s", name, part, files[name])
			}
		}
		if len(files) != 5 || strings.Count(files["server_logs.txt"], "UpdateStream") != 20 {
			t.Errorf("%d files, the log is\n%s", len(files), files["server_logs.txt"])
		}
		for name, text := range files {
			for _, s := range []string{secret, token.Token, "$argon2"} {
				if strings.Contains(text, s) {
					t.Errorf("%s is in %s", s, name)
				}
			}
		}
	}
	if files := take(wire.SnapshotStored, wire.SnapshotTest, wire.SnapshotTest); len(files) != 1 || files["test.txt"] != "test\n" {
		t.Errorf("%q", files)
	}
	r.Want(&wire.GetSnapshot{Compression: wire.SnapshotStored, Types: []wire.SnapshotType{wire.SnapshotAll, wire.SnapshotTest}},
		wire.ErrInvalidCommand)
	for _, c := range []wire.SnapshotCompression{wire.SnapshotBzip2, wire.SnapshotZstd, wire.SnapshotLzma, wire.SnapshotXz} {
		r.Want(&wire.GetSnapshot{Compression: c, Types: []wire.SnapshotType{wire.SnapshotAll}}, wire.ErrFeatureUnavailable)
	}
}
