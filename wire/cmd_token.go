package wire

// GetPersonalAccessTokens requests the caller's tokens (41). Reply: Tokens.
type GetPersonalAccessTokens struct{}

// Code is CodeGetPersonalAccessTokens.
func (*GetPersonalAccessTokens) Code() Code { return CodeGetPersonalAccessTokens }

// Append encodes the body.
func (*GetPersonalAccessTokens) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetPersonalAccessTokens) Decode([]byte) error { return nil }

// CreatePersonalAccessToken creates a token (42). Reply: RawToken.
type CreatePersonalAccessToken struct {
	Name   string
	Expiry uint64 // microseconds from now; 0 and the largest number = never
}

// Code is CodeCreatePersonalAccessToken.
func (*CreatePersonalAccessToken) Code() Code { return CodeCreatePersonalAccessToken }

// Append encodes the body.
func (q *CreatePersonalAccessToken) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CreatePersonalAccessToken) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CreatePersonalAccessToken) layout(c *coder) *coder {
	return c.name(&q.Name, "token name").u64(&q.Expiry)
}

// DeletePersonalAccessToken deletes a token (43). Reply: Empty.
type DeletePersonalAccessToken struct {
	Name string
}

// Code is CodeDeletePersonalAccessToken.
func (*DeletePersonalAccessToken) Code() Code { return CodeDeletePersonalAccessToken }

// Append encodes the body.
func (q *DeletePersonalAccessToken) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *DeletePersonalAccessToken) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *DeletePersonalAccessToken) layout(c *coder) *coder { return c.name(&q.Name, "token name") }

// Token is a token entry; the secret is never shown again.
type Token struct {
	Name     string
	ExpiryAt uint64 // microseconds, 0 = never
}

// Tokens is the reply to GetPersonalAccessTokens.
type Tokens struct {
	Tokens []Token
}

// Append encodes the payload.
func (t *Tokens) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *Tokens) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *Tokens) layout(c *coder) *coder {
	return c.untilEnd(&t.Tokens, func(e *Token) { c.name(&e.Name, "token name").u64(&e.ExpiryAt) })
}

// RawToken is the reply to CreatePersonalAccessToken: the secret itself.
type RawToken struct {
	Token string
}

// Append encodes the payload.
func (t *RawToken) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *RawToken) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *RawToken) layout(c *coder) *coder { return c.name(&t.Token, "token") }
