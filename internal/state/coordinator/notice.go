package coordinator

// NoticeKind says what has happened to a transactional id.
type NoticeKind uint8

// The kinds of a [Notice].
const (
	IDEvicted NoticeKind = iota // it was deleted to make room for another id of its owner
	IDRefused                   // its owner's ids are at their memory limit, and none can be evicted
	IDForeign                   // another user has tried to initialize it
)

// Notice is an event that clients see only as an error code.
type Notice struct {
	Kind  NoticeKind
	ID    string
	Owner User
}

func (l *Leader) report(kind NoticeKind, id string, owner User) {
	if report := l.machine.cfg.Report; report != nil {
		report(Notice{kind, id, owner})
	}
}
