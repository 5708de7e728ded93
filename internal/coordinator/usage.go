package coordinator

// usage counts memory by the owner of the groups that hold it, so that one user cannot exhaust a limit for all.
type usage struct {
	total   int
	byOwner map[User]int
}

func (u *usage) add(owner User, bytes int) {
	if u.byOwner == nil {
		u.byOwner = map[User]int{}
	}
	u.total += bytes
	if u.byOwner[owner] += bytes; u.byOwner[owner] == 0 {
		delete(u.byOwner, owner)
	}
}

// fits reports whether a group may grow. Only the total limits a restore, whose groups had many owners.
func (u *usage) fits(owner User, growth, limit int) bool {
	return u.total+growth <= limit && (owner == nobody || u.byOwner[owner]+growth <= maxUserBytes)
}
