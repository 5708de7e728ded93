package replica

import (
	"errors"
	"fmt"
)

var (
	// ErrNotAdmitted says that a request never entered the log and never will: it may be sent again at once, to another
	// node too (status 58 of the protocol).
	ErrNotAdmitted = errors.New("replica: not admitted")

	// ErrOutcomeUnknown means that a request entered this node's log, and that the node cannot determine whether it was committed. It may
	// be retried only with the same identity (status 57 of the protocol).
	ErrOutcomeUnknown = errors.New("replica: outcome unknown")

	// ErrDiskFull means that a request was rejected before it entered the log, for lack of disk space.
	ErrDiskFull = errors.New("replica: disk full")

	// ErrNotLeader says that this node does not lead the group, or cannot prove that it still does.
	ErrNotLeader = errors.New("replica: not the leader")

	// ErrStopped says that the group or the host was stopped.
	ErrStopped = errors.New("replica: stopped")

	// ErrTooLarge says that a request is larger than an entry can be.
	ErrTooLarge = errors.New("replica: request too large")

	// ErrBusy means that the request would have to wait, and was not accepted (Group.TrySubmit).
	ErrBusy = errors.New("replica: busy")

	// ErrBehind says that leadership was not handed over because the other node lacks too much of the log.
	ErrBehind = errors.New("replica: target replica is lagging")

	// ErrRepair means that corruption in the log has not been repaired, or not yet (Group.Repair).
	ErrRepair = errors.New("replica: corruption is not repaired")

	// ErrNoCopy means that all other replicas, if any, have answered, and none has the data that is corrupt here.
	ErrNoCopy = errors.New("replica: no other replica has an intact copy")

	// ErrGroupExists says that the group runs already.
	ErrGroupExists = errors.New("replica: group is already running")

	// ErrUnknownEntry says that an entry is of a kind that this build does not know: a newer release wrote it (newer.go).
	ErrUnknownEntry = errors.New("entry was written by a newer release")

	// ErrReplicaLost says that the only replica of a group was in a data directory that has been replaced (GroupConfig.RefuseLost),
	// or that its own directory is missing (Host.CheckMissing).
	ErrReplicaLost = errors.New("replica: the only replica was lost with its directory")

	// ErrUnknownGroup says that no such group runs here.
	ErrUnknownGroup = errors.New("replica: unknown group")
)

// FencedError reports that a group stopped itself to protect its data: its log is corrupt, a flush failed, or its Machine found a broken
// invariant. Its files are kept. Other groups are not affected.
type FencedError struct {
	Group GroupID
	Err   error
}

func (e *FencedError) Error() string {
	return fmt.Sprintf("replica: group %s is fenced: %v", e.Group, e.Err)
}

// Unwrap returns the cause.
func (e *FencedError) Unwrap() error { return e.Err }
