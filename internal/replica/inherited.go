package replica

// A log's entries count as stored once it is open, so whatever an earlier process has written must be durable by then. After a graceful
// shutdown it is, unless the directory has just been copied: so a start on another mount flushes the volume once. After a crash, many logs
// share that flush, and a few flush themselves.

// flushesPerLog is about how many files and directories a log flushes when it does that itself.
const flushesPerLog = 4

// inheritLogs runs before any log is opened.
func (h *Host) inheritLogs() {
	h.inherited = map[GroupID]bool{}
	for _, id := range h.dir.Groups() {
		h.inherited[id] = true
	}
	switch id := h.dir.Identity(); {
	case id.Remounted:
		h.handles.FlushVolume()
	case id.Unflushed:
		h.handles.ExpectFlushes(flushesPerLog * len(h.inherited))
	}
}

// takeInherited reports whether a group's directory is durable as the last process has left it. That holds only until its first opening.
func (h *Host) takeInherited(cfg *GroupConfig) bool {
	h.mu.Lock()
	untouched := h.inherited[cfg.ID]
	delete(h.inherited, cfg.ID)
	h.mu.Unlock()
	return untouched && (!h.dir.Identity().Unflushed || h.handles.FlushedInherited(cfg.Dir))
}
