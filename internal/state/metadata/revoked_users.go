package metadata

import "fmt"

// RevokedUsersTag is a private tagged field of Kafka's DescribeAcls, with which a mirror asks for [Catalog.RevokedUsers]. It holds a list
// of user names in both the request and the response.
const RevokedUsersTag = 0x5748

// RevokedUsers returns the names of the inactive users, and those of the known names that have no user: deleting an inactive user must
// not lift its revocation in another cluster.
func (c *Catalog) RevokedUsers(known []string) (names []string) {
	for u := range c.Users() {
		if !u.Active {
			names = append(names, u.Name)
		}
	}
	for _, name := range known {
		if c.UserByName(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

// EncodeUserNames encodes the field [RevokedUsersTag].
func EncodeUserNames(names []string) []byte { return appendNames(nil, names) }

// DecodeUserNames reads the field [RevokedUsersTag]. It ignores the trailing fields of later releases.
func DecodeUserNames(field []byte) ([]string, error) {
	r := newReader(field)
	names := r.names()
	if !r.OK() {
		return nil, fmt.Errorf("malformed list of revoked users: %w", r.Err())
	}
	return names, nil
}
