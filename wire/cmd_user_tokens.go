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
func (q *GetUserTokens) Append(dst []byte) []byte { return (*GetUser)(q).Append(dst) }

// Decode reads the body.
func (q *GetUserTokens) Decode(src []byte) error { return (*GetUser)(q).Decode(src) }

// DeleteUserTokens deletes all personal access tokens of a user in one step, and ends their sessions (9067). Reply: AccessChange.
//
//	has user bool, [user id]
type DeleteUserTokens struct {
	User *Identifier // nil = the caller
}

// Code is CodeDeleteUserTokens.
func (*DeleteUserTokens) Code() Code { return CodeDeleteUserTokens }

// Append encodes the body.
func (q *DeleteUserTokens) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *DeleteUserTokens) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *DeleteUserTokens) layout(c *coder) *coder {
	if c.flagged(&q.User) {
		c.ident(q.User, "user id")
	}
	return c
}
