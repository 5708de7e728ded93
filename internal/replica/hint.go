package replica

// Hinter is a Machine with local state that it can rebuild from the log. That is saved with each checkpoint and at a graceful shutdown.
type Hinter interface {
	// PrepareHint returns a function that saves the hint of the applied state, or nil if there is too little to save. The function runs
	// on another goroutine, while the log is open, and ends before the next call of PrepareHint.
	PrepareHint() (save func() error)
}

// SaveHint begins to save the machine's hint, unless the group is busy with its files. Any goroutine.
func (g *Group) SaveHint() {
	g.shard.doFor(g, func(g *Group) {
		switch {
		case !g.phase.active() || g.closing() || g.keeping:
		case g.applied.Load() != g.checkpoint: // a hint that is ahead of the checkpoint is not loaded
			g.keep(true)
		default:
			g.startTask(groupTask{g: g, hint: g.prepareHint()})
		}
	})
}

func (g *Group) prepareHint() (save func() error) {
	if h, ok := g.machine.(Hinter); ok && !g.halted {
		return h.PrepareHint()
	}
	return nil
}

// writeHint runs the result of prepareHint. A failure leaves the previous hint, and does not affect the group.
func (g *Group) writeHint(save func() error) {
	if save == nil {
		return
	}
	if err := save(); err != nil {
		g.host.checkpointer.failures.Log(g.logger().Info, "could not save the time index; it will be saved later or rebuilt", "error", err)
	}
}
