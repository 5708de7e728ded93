package broker

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Diagnostics are what only the server itself knows of its configuration and its log. None may hold a secret.
type Diagnostics struct {
	Config func() ([]byte, error)
	// Release is Whippet's version, unlike Config.Version.
	Release string
	// Settings lists the effective configuration; nil = it is not reported.
	Settings func() []wire.NodeSetting
	// Logs writes the end of the log, at most limit bytes.
	Logs func(w io.Writer, limit int64) error
}

// Bounds of a diagnostic archive.
const (
	snapshotWait    = 5 * time.Second // for all of it
	snapshotLogs    = 16 << 20        // bytes of the log
	snapshotEntries = 10_000          // files or processes in a list
)

// sections are the files of a diagnostic archive. What is in them names files and processes, and shows no content and no command line.
func (b *Broker) sections() []section {
	return []section{
		{wire.SnapshotFilesystemOverview, "filesystem_overview", b.listFiles},
		{wire.SnapshotProcessList, "process_list", listProcesses},
		{wire.SnapshotResourceUsage, "resource_usage", b.showResources},
		{wire.SnapshotTest, "test", func(_ context.Context, w io.Writer) error {
			_, err := io.WriteString(w, "test\n")
			return err
		}},
		{wire.SnapshotServerLogs, "server_logs", func(_ context.Context, w io.Writer) error {
			return b.cfg.Diagnostics.Logs(w, min(snapshotLogs, int64(b.cfg.MaxFrame/2)))
		}},
		{wire.SnapshotServerConfig, "server_config", func(_ context.Context, w io.Writer) error {
			text, err := b.cfg.Diagnostics.Config()
			if err == nil {
				_, err = w.Write(text)
			}
			return err
		}},
	}
}

type section struct {
	kind  wire.SnapshotType
	name  string
	write func(context.Context, io.Writer) error
}

// getSnapshot answers 11. One archive is made at a time.
func getSnapshot(ctx context.Context, a *Access, m *wire.GetSnapshot) (wire.Reply, error) {
	b := a.c.b
	all := slices.Contains(m.Types, wire.SnapshotAll)
	method, packs := map[wire.SnapshotCompression]uint16{wire.SnapshotStored: zip.Store, wire.SnapshotDeflated: zip.Deflate}[m.Compression]
	switch {
	case all && len(m.Types) > 1:
		return nil, wire.ErrInvalidCommand
	case !packs:
		return nil, wire.ErrFeatureUnavailable
	case !b.archiving.TryLock():
		return nil, wire.ErrSnapshotFileCompletionFailed
	}
	defer b.archiving.Unlock()
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, s := range b.sections() {
		if !slices.Contains(m.Types, s.kind) && (!all || s.kind == wire.SnapshotTest) {
			continue
		}
		w, err := archive.CreateHeader(&zip.FileHeader{Name: s.name + ".txt", Method: method, Modified: time.Now()})
		if err == nil {
			err = s.write(ctx, w)
		}
		if err != nil { // the others may tell enough
			b.cfg.Logger.Warn("diagnostic archive section is incomplete", "part", s.name, "error", err)
		}
	}
	if err := archive.Close(); err != nil || out.Len() > b.cfg.MaxFrame-wire.HeaderSize {
		b.cfg.Logger.Warn("cannot create the diagnostic archive", "bytes", out.Len(), "limit", b.cfg.MaxFrame, "error", err)
		return nil, wire.ErrSnapshotFileCompletionFailed
	}
	return &wire.Snapshot{ZIP: out.Bytes()}, nil
}

// listFiles lists the data directory with all below it, and what is in /tmp.
func (b *Broker) listFiles(ctx context.Context, w io.Writer) error {
	return errors.Join(listDir(ctx, w, b.cfg.DataDir, true), listDir(ctx, w, os.TempDir(), false))
}

var errTooMany = fmt.Errorf("more than %d entries", snapshotEntries)

func listDir(ctx context.Context, w io.Writer, dir string, deep bool) error {
	fmt.Fprintf(w, "%s:\n", dir)
	left := snapshotEntries
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return nil // it was deleted meanwhile, or access is denied
		}
		if left--; left < 0 {
			return errTooMany
		}
		if info, err := d.Info(); err == nil {
			name, _ := filepath.Rel(dir, path)
			fmt.Fprintf(w, "%s %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.DateTime), name)
		}
		if d.IsDir() && !deep {
			return filepath.SkipDir
		}
		return ctx.Err()
	})
}

// listProcesses lists the processes of the machine. Command lines may hold passwords.
func listProcesses(ctx context.Context, w io.Writer) error {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%8s %8s %6s %-14s %8s %12s %s\n", "PID", "PPID", "UID", "STATE", "THREADS", "RSS", "NAME")
	left := snapshotEntries
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		if left--; left < 0 {
			return errTooMany
		}
		f := fields(filepath.Join("/proc", e.Name(), "status"))
		user, _, _ := strings.Cut(f["Uid"], "\t")
		fmt.Fprintf(w, "%8s %8s %6s %-14s %8s %12s %s\n", e.Name(), f["PPid"], user, f["State"], f["Threads"], f["VmRSS"], f["Name"])
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// showResources shows the statistics of this node, and what the system says of its own.
func (b *Broker) showResources(_ context.Context, w io.Writer) error {
	fmt.Fprintf(w, "statistics: %+v\n", b.Stats())
	for _, file := range []string{"/proc/loadavg", "/proc/meminfo", "/proc/self/status", "/proc/self/io", "/proc/self/limits"} {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // not on this system
		}
		fmt.Fprintf(w, "\n%s:\n%s", file, text)
	}
	return nil
}
