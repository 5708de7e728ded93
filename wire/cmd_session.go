package wire

// LoginRegister logs in with a user name and password (40). Reply: LoginReply.
type LoginRegister struct {
	Version  ClientVersion
	Username string
	Password string
	Context  string // empty = none
}

// Code is CodeLoginRegister.
func (*LoginRegister) Code() Code { return CodeLoginRegister }

// Append encodes the body.
func (l *LoginRegister) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body. A body that does not decode may still be a
// LoginRegisterWithPat: the two share one operation.
func (l *LoginRegister) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *LoginRegister) layout(c *coder) *coder {
	return l.Version.layout(c).name(&l.Username, "user name").secret(&l.Password, "password").str32(&l.Context, "context")
}

// LoginRegisterWithPat logs in with a token (45). Reply: LoginReply.
type LoginRegisterWithPat struct {
	Version ClientVersion
	Token   string
	Context string // empty = none
}

// Code is CodeLoginRegisterWithPat.
func (*LoginRegisterWithPat) Code() Code { return CodeLoginRegisterWithPat }

// Append encodes the body.
func (l *LoginRegisterWithPat) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *LoginRegisterWithPat) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *LoginRegisterWithPat) layout(c *coder) *coder {
	return l.Version.layout(c).secret(&l.Token, "token").str32(&l.Context, "context")
}

// LoginReply is the reply to both logins.
type LoginReply struct {
	UserID          uint32
	Session         uint64 // never 0
	ProtocolVersion Version
	ServerVersion   string
}

// Append encodes the payload.
func (l *LoginReply) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the payload.
func (l *LoginReply) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *LoginReply) layout(c *coder) *coder {
	return c.u32(&l.UserID).u64(&l.Session).u32(&l.ProtocolVersion).name(&l.ServerVersion, "server version")
}

// LogoutUser ends the session of the connection (39). Reply: Empty.
type LogoutUser struct{}

// Code is CodeLogoutUser.
func (*LogoutUser) Code() Code { return CodeLogoutUser }

// Append encodes the body.
func (*LogoutUser) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*LogoutUser) Decode([]byte) error { return nil }

// LoginUser is the legacy login (38). Servers recognize it only to reject it.
type LoginUser struct {
	Username, Password, Version, Context string
}

// Code is CodeLoginUser.
func (*LoginUser) Code() Code { return CodeLoginUser }

// Append encodes the body.
func (l *LoginUser) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *LoginUser) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *LoginUser) layout(c *coder) *coder {
	return c.name(&l.Username, "user name").secret(&l.Password, "password").str32(&l.Version, "version").str32(&l.Context, "context")
}

// LoginWithPersonalAccessToken is the legacy token login (44). Servers recognize it only to reject it.
type LoginWithPersonalAccessToken struct {
	Token string
}

// Code is CodeLoginWithPersonalAccessToken.
func (*LoginWithPersonalAccessToken) Code() Code { return CodeLoginWithPersonalAccessToken }

// Append encodes the body.
func (l *LoginWithPersonalAccessToken) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *LoginWithPersonalAccessToken) Decode(src []byte) error {
	return l.layout(decoder(l, src)).err()
}

func (l *LoginWithPersonalAccessToken) layout(c *coder) *coder { return c.name(&l.Token, "token") }
