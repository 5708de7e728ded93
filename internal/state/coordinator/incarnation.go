package coordinator

// Incarnation returns the logged time of a group's creation or latest generation, or 0 if there is no such group. It distinguishes the
// group from an earlier one with its id. It authorizes nothing.
func (l *Leader) Incarnation(id string) int64 {
	if g := l.state.groups[id]; g != nil {
		return int64(g.changed)
	}
	return 0
}
