package snapshot

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/whippetmq/whippet/internal/segment"
)

// The body of a checkpoint:
//
//	0  1  version (1)
//	1  8  term of the entry at the checkpoint's index
//	9  4  length of the configuration
//	13 n  configuration, raft's ConfState
//	.. m  the Machine's state
const checkpointVersion = 1

// ErrBadCheckpoint means that a checkpoint is malformed or does not match the log.
var ErrBadCheckpoint = errors.New("corrupt checkpoint")

// AppendCheckpoint appends the header of a checkpoint's body. The state machine's state follows it.
func AppendCheckpoint(dst []byte, term uint64, conf *raftpb.ConfState) ([]byte, error) {
	c, err := proto.MarshalOptions{Deterministic: true}.Marshal(conf)
	if err != nil {
		return dst, err
	}
	dst = append(dst, checkpointVersion)
	dst = le.AppendUint64(dst, term)
	dst = le.AppendUint32(dst, uint32(len(c)))
	return append(dst, c...), nil
}

// DecodeCheckpoint parses the body of a checkpoint.
func DecodeCheckpoint(b []byte) (term uint64, conf *raftpb.ConfState, state []byte, err error) {
	if len(b) > 0 && b[0] != checkpointVersion {
		// The file's checksum matched, so this is not corruption.
		return 0, nil, nil, &segment.VersionError{File: "checkpoint state", Version: b[0], Known: checkpointVersion}
	}
	if len(b) < 13 {
		return 0, nil, nil, fmt.Errorf("%w: header is truncated", ErrBadCheckpoint)
	}
	term = le.Uint64(b[1:])
	n := le.Uint32(b[9:])
	if uint64(n) > uint64(len(b)-13) {
		return 0, nil, nil, fmt.Errorf("%w: configuration is truncated", ErrBadCheckpoint)
	}
	conf = &raftpb.ConfState{}
	if err := proto.Unmarshal(b[13:13+n], conf); err != nil {
		return 0, nil, nil, fmt.Errorf("%w: configuration: %w", ErrBadCheckpoint, err)
	}
	return term, conf, b[13+n:], nil
}
