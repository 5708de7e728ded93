package server

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/telemetry"
	"github.com/whippetmq/whippet/internal/node/cluster"
)

// logFiles writes the log to the standard output and, when configured, to files
// with rotation.
type logFiles struct {
	mesh      atomic.Pointer[cluster.Mesh] // nil = the node has no peers
	logger    *slog.Logger
	file      *rotating
	telemetry *telemetry.Exporter // nil = nothing is exported
}

func (l *logFiles) close() {
	if l == nil {
		return
	}
	if l.telemetry != nil {
		l.telemetry.Close()
	}
	if l.file != nil {
		_ = l.file.Close()
	}
}

// tail writes the end of the log files.
func (l *logFiles) tail(w io.Writer, limit int64) error {
	if l == nil || l.file == nil {
		_, err := io.WriteString(w, "file logging is disabled\n")
		return err
	}
	files, err := l.file.rotated()
	if err != nil {
		return err
	}
	files = append(files, l.file.path) // the newest
	first := len(files)
	var skip int64
	for left := limit; first > 0 && skip == 0; {
		first--
		if st, err := os.Stat(files[first]); err == nil {
			skip = max(0, st.Size()-left)
			left -= st.Size() - skip
		}
	}
	for _, name := range files[first:] {
		if err := copyFrom(w, name, skip, limit); err != nil {
			return err
		}
		skip = 0
	}
	return nil
}

// copyFrom copies a file from a position on. One that was rotated meanwhile is left out.
func copyFrom(w io.Writer, name string, skip, limit int64) error {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	_, err = io.Copy(w, io.NewSectionReader(f, skip, limit))
	return err
}

// openLogs sets the log up as [logging] says.
func openLogs(c *Config, release string) (*logFiles, error) {
	if c.Logging.Level == "off" {
		return &logFiles{logger: slog.New(slog.DiscardHandler)}, nil
	}
	level := map[string]slog.Level{"trace": slog.LevelDebug - 4, "debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn,
		"error": slog.LevelError}[c.Logging.Level]
	l := &logFiles{}
	var w io.Writer = os.Stdout
	if c.Logging.FileEnabled {
		// The logs are the first thing that is created in the data directory, so a failure to create it is not reported as a logging error.
		if err := os.MkdirAll(c.Path, 0o750); err != nil {
			return nil, fmt.Errorf("path: %w", err)
		}
		f, err := openRotating(logPath(c), int64(c.Logging.MaxFileSize), int64(c.Logging.MaxTotalSize), c.Logging.Retention)
		if err != nil {
			return nil, fmt.Errorf("open the log files (logging.path): %w", err)
		}
		l.file = f
		w = io.MultiWriter(os.Stdout, f)
	}
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: readable(l.nodeName)}
	h := lines(c, w, o)
	if t := c.Telemetry; t.Enabled {
		export, err := t.Exporter()
		if err != nil {
			l.close()
			return nil, err
		}
		export.Instance, export.Version = nodeName(c), release
		l.telemetry = telemetry.New(export, h)
		h = l.telemetry.Handler(h, o.ReplaceAttr)
	}
	l.logger = slog.New(h)
	return l, nil
}

// lines writes as logging.format says.
func lines(c *Config, w io.Writer, o *slog.HandlerOptions) slog.Handler {
	if c.Logging.Format == "json" {
		return slog.NewJSONHandler(w, o)
	}
	return slog.NewTextHandler(w, o)
}

// LogHandler returns a handler that formats lines as the node does, for messages that are logged before it starts.
func LogHandler(c *Config, w io.Writer) slog.Handler { return lines(c, w, nil) }

// nodeName is what the roster calls this node.
func nodeName(c *Config) string {
	for _, n := range c.Cluster.Nodes {
		if c.Cluster.Enabled && int(n.ReplicaID) == int(c.ReplicaID) {
			return n.Name
		}
	}
	return cmp.Or(c.NodeName, standaloneNode)
}

// nodeName returns "" for an unknown node.
func (l *logFiles) nodeName(node uint64) string {
	if mesh := l.mesh.Load(); mesh != nil {
		return mesh.Name(node)
	}
	return ""
}

// readable writes the names of nodes for their numbers, which is all that the packages below know, and leaves out errors that there are
// not.
func readable(nameOf func(node uint64) string) func([]string, slog.Attr) slog.Attr {
	return func(_ []string, a slog.Attr) slog.Attr {
		switch a.Value.Kind() {
		case slog.KindAny:
			if a.Value.Any() == nil {
				return slog.Attr{}
			}
		case slog.KindUint64:
			if name := nameOf(a.Value.Uint64()); name != "" && slices.Contains([]string{"node", "from", "to", "leader"}, a.Key) {
				a.Value = slog.StringValue(name)
			}
		}
		return a
	}
}

// logPath is the path of the newest log file.
func logPath(c *Config) string { return filepath.Join(inDataDir(c, c.Logging.Path), "whippet.log") }

// inDataDir resolves a configured path, which is relative to the data directory unless it is absolute.
func inDataDir(c *Config, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(c.Path, path)
}
