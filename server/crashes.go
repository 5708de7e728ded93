package server

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
)

const (
	// crashesFile holds the times of the latest starts that followed a crash, in microseconds since 1970, one per line.
	crashesFile = "crashes"
	// stoppedLine ends the file after a graceful stop that has left a log unflushed, which would otherwise look like a crash.
	stoppedLine = "stopped\n"
	// maxCrashes keeps the file within maxCrashesFile bytes, and so within one block.
	maxCrashes     = 200
	maxCrashesFile = 4 << 10
)

// recordCrash loads the node's recent crashes, and adds one if the previous run had begun no graceful shutdown. It precedes the rest of the
// start, which may crash too. Only warnings depend on the file, so its errors never stop the node.
func (s *Server) recordCrash() {
	path := filepath.Join(s.cfg.Path, crashesFile)
	now := time.UnixMicro(int64(s.clock.Now()))
	content, err := vfs.ReadFile(s.fs, path, maxCrashesFile)
	if err != nil && !vfs.IsNotExist(err) {
		s.log.Warn("cannot read the times of earlier crashes", "file", path, "error", err)
	}
	s.crashes = decodeCrashes(content).Recent(now)
	switch {
	case strings.HasSuffix(string(content), stoppedLine):
		s.saveCrashes("")
	case s.host.Identity().Unflushed && !s.host.Identity().Stopping:
		s.crashes = append(s.crashes[max(0, len(s.crashes)+1-maxCrashes):], now)
		s.saveCrashes("")
	}
}

// closeHost closes the logs, and notes a graceful stop that the data directory cannot tell from a crash.
func (s *Server) closeHost(ctx context.Context) error {
	err := s.host.Close(ctx)
	if err == nil && s.host.Unflushed() { // after an error, the disk may hang
		s.saveCrashes(stoppedLine)
	}
	return err
}

func (s *Server) saveCrashes(lastLine string) {
	path := filepath.Join(s.cfg.Path, crashesFile)
	if err := vfs.ReplaceFile(s.fs, path, append(encodeCrashes(s.crashes), lastLine...)); err != nil {
		s.log.Warn("cannot record how the node has stopped", "file", path, "error", err)
	}
}

func encodeCrashes(crashes diagnosis.Crashes) (content []byte) {
	for _, at := range crashes {
		content = fmt.Appendln(content, at.UnixMicro())
	}
	return content
}

// decodeCrashes skips corrupt lines.
func decodeCrashes(content []byte) (crashes diagnosis.Crashes) {
	for line := range strings.FieldsSeq(string(content)) {
		micros, err := strconv.ParseInt(line, 10, 64)
		if err == nil {
			crashes = append(crashes, time.UnixMicro(micros))
		}
	}
	return crashes
}
