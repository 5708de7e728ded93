package metadata

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/gob"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// lastReleasedVersion is the cluster version of the previous release.
const lastReleasedVersion = 15

type recordedLog struct {
	Name    string
	Entries []recordedEntry
}

type recordedEntry struct {
	Index  uint64
	Data   []byte
	Digest uint32 // see applyAndDigest
}

func recordingPath(version uint16) string {
	return fmt.Sprintf("testdata/logs/version-%d.gob.gz", version)
}

// A stored entry must keep the result that it had under its cluster version. Otherwise a replica that replays it diverges from one
// that has it in a checkpoint. A failure means that a rule of replay has changed: fix the code, and never edit a recording.
//
// The logs come from workload_test.go. Those up to version 15 were recorded during the development of 0.8.0, and 0.7.0 computes the
// same results. A few of their entries are ones that older releases never proposed. test/compat replays the releases' own logs.
func TestRecordedLogsKeepTheirResults(t *testing.T) {
	for version := uint16(4); version <= lastReleasedVersion; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			t.Parallel()
			for _, log := range readRecording(t, version) {
				err := log.replay()
				if err != nil {
					t.Errorf("%s: %v", log.Name, err)
				}
			}
		})
	}
}

// replay applies the log on a replica that keeps running, and on one that often restarts from its checkpoint.
func (l recordedLog) replay() error {
	return cmp.Or(l.replayWithRestarts(math.MaxInt), l.replayWithRestarts(7))
}

func (l recordedLog) replayWithRestarts(interval int) error {
	m := New(Config{})
	for i, e := range l.Entries {
		if i%interval == interval-1 {
			checkpoint := m.Checkpoint(nil)
			m = New(Config{})
			err := m.Restore(nil, checkpoint, e.Index-1)
			if err != nil {
				return err
			}
		}
		digest, res, err := applyAndDigest(m, record.Entry{Index: e.Index, Term: 1, Data: e.Data})
		if err != nil {
			return err
		}
		if digest != e.Digest {
			return fmt.Errorf("entry %d (operation %d, error %v) has another result or state", e.Index, res.ReplyOperation, res.Err)
		}
	}
	return nil
}

// applyAndDigest applies an entry, and returns a checksum of its result and of the checkpoint after it.
func applyAndDigest(m *Machine, e record.Entry) (uint32, Result, error) {
	var res Result
	err := m.Apply(e, []replica.Request{&Command{Done: func(got Result) { res = got }}})
	state := fmt.Appendf(m.Checkpoint(nil), "%t %d %d %d %x", res.Err == nil, uint32(res.Code()), res.Timestamp, res.Session, res.Payload)
	return crc32.ChecksumIEEE(state), res, err
}

func readRecording(t *testing.T, version uint16) []recordedLog {
	compressed, err := os.ReadFile(recordingPath(version))
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	var logs []recordedLog
	err = gob.NewDecoder(r).Decode(&logs)
	if err != nil || len(logs) == 0 {
		t.Fatalf("%d logs: %v", len(logs), err)
	}
	return logs
}
