package metadata

// A new user gets the lowest free id, as Iggy's clients expect. References in the cluster's state pair the id with the user's creation
// time. Those in a configuration file cannot, so the catalog records which users are not the first with their id.

// newUser returns an active user without credentials and permissions, which is not in the catalog yet.
func (c *change) newUser(name string) *User {
	id := c.catalog.users.free()
	fillsGap := int(id) < c.catalog.users.len() // also reveals a deletion that an older release has not recorded
	return &User{
		ID: id, Name: name, CreatedAt: c.time, Active: true, Revision: c.index,
		ReusedID: c.catalog.Supports(v12LastingRevocations) && (fillsGap || id < c.catalog.usedUserIDs),
	}
}

// markUserIDsUsed records that the ids below end may have had a user.
func (c *change) markUserIDsUsed(end uint32) {
	if c.catalog.Supports(v12LastingRevocations) {
		c.catalog.usedUserIDs = max(c.catalog.usedUserIDs, end)
	}
}

// appendReusedIDs writes a section of a checkpoint: the end of the used ids u32, and a flag for each user, by id.
func (c *Catalog) appendReusedIDs(dst []byte) []byte {
	dst = le.AppendUint32(dst, c.usedUserIDs)
	for u := range c.users.all() {
		dst = appendFlag(dst, u.ReusedID)
	}
	return dst
}

func (d *restored) reusedIDs(r *reader) {
	d.catalog.usedUserIDs = r.U32()
	for u := range d.catalog.users.all() {
		u.ReusedID = r.Flag()
	}
}
