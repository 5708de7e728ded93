package core

import "time"

// How long one look may take, and the pause between two of --watch.
const (
	StatusLimit = 10 * time.Second
	WatchEvery  = time.Second
)

// LeaveTimeout bounds the goodbye to a group.
const LeaveTimeout = 5 * time.Second

// QueueWarningWait limits the requests that only serve a warning. Their failure does not fail the command.
const QueueWarningWait = 3 * time.Second

// NoticeWait limits the delay that notices add to a deletion or a rename.
const NoticeWait = 5 * time.Second
