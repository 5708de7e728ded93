package snapshot

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// The body of a checkpoint:
//
//	0  1  version: 1, or 2 once the group has a recorded target
//	1  8  term of the entry at the checkpoint's index
//	9  4  length of the configuration
//	13 n  configuration, raft's ConfState (version 1) or a membership record (version 2)
//	.. m  the Machine's state
const (
	checkpointVersion       = 1
	checkpointVersionTarget = 2
)

// ErrBadCheckpoint means that a checkpoint is malformed or does not match the log, or that a snapshot's installation cannot be completed.
var ErrBadCheckpoint = errors.New("corrupt checkpoint")

// AppendCheckpoint appends the header of a checkpoint's body. The state machine's state follows it.
func AppendCheckpoint(dst []byte, term uint64, members *membership.Config) (_ []byte, err error) {
	var c []byte
	if members.Epoch() != 0 {
		dst, c = append(dst, checkpointVersionTarget), members.AppendRecord(nil)
	} else {
		if c, err = (proto.MarshalOptions{Deterministic: true}).Marshal(members.ConfState()); err != nil {
			return dst, err
		}
		dst = append(dst, checkpointVersion)
	}
	dst = le.AppendUint64(dst, term)
	dst = le.AppendUint32(dst, uint32(len(c)))
	return append(dst, c...), nil
}

// DecodeCheckpoint parses the body of a checkpoint. members is the configuration as seen by the replica self.
func DecodeCheckpoint(b []byte, self uint64) (term uint64, members *membership.Config, state []byte, err error) {
	if len(b) > 0 && b[0] != checkpointVersion && b[0] != checkpointVersionTarget {
		// The file's checksum matched, so this is not corruption.
		return 0, nil, nil, &record.VersionError{File: "checkpoint state", Version: b[0], Known: checkpointVersionTarget}
	}
	if len(b) < 13 {
		return 0, nil, nil, fmt.Errorf("%w: header is truncated", ErrBadCheckpoint)
	}
	term = le.Uint64(b[1:])
	n := le.Uint32(b[9:])
	if uint64(n) > uint64(len(b)-13) {
		return 0, nil, nil, fmt.Errorf("%w: configuration is truncated", ErrBadCheckpoint)
	}
	if conf := new(raftpb.ConfState); b[0] == checkpointVersionTarget {
		members, err = membership.DecodeRecord(self, 0, b[13:13+n])
	} else if err = proto.Unmarshal(b[13:13+n], conf); err == nil {
		members = membership.New(self, conf)
	}
	if err != nil {
		return 0, nil, nil, fmt.Errorf("%w: configuration: %w", ErrBadCheckpoint, err)
	}
	return term, members, b[13+n:], nil
}
