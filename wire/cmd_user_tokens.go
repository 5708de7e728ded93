package wire

// GetUserTokens lists the personal access tokens of a user, including expired ones (9066). Reply: Tokens.
//
//	user id
type GetUserTokens struct {
	User Identifier
}

// Code is CodeGetUserTokens.
func (*GetUserTokens) Code() Code { return CodeGetUserTokens }

// Append encodes the body.
func (q *GetUserTokens) Append(dst []byte) []byte { return q.User.Append(dst) }

// Decode reads the body.
func (q *GetUserTokens) Decode(src []byte) error {
	r := reader{b: src}
	*q = GetUserTokens{User: r.ident("user id")}
	return r.err()
}

// DeleteUserTokens deletes all personal access tokens of a user in one step, and ends their sessions (9067). Reply: AccessChange.
//
//	has user bool, [user id]
type DeleteUserTokens struct {
	User *Identifier // nil = the caller
}

// Code is CodeDeleteUserTokens.
func (*DeleteUserTokens) Code() Code { return CodeDeleteUserTokens }

// Append encodes the body.
func (q *DeleteUserTokens) Append(dst []byte) []byte {
	if q.User == nil {
		return append(dst, 0)
	}
	return q.User.Append(append(dst, 1))
}

// Decode reads the body.
func (q *DeleteUserTokens) Decode(src []byte) error {
	r := reader{b: src}
	if q.User = nil; r.bool() {
		q.User = new(r.ident("user id"))
	}
	return r.err()
}
