package config

import (
	"fmt"
	"log/slog"
	"strings"
)

// Root holds what was given for the root user. It takes effect at the first start on an empty data directory, and with Reset. The password
// also replaces [DefaultRootPassword].
type Root struct {
	Username string
	Password string
	// Default fills what is missing with iggy.
	Default bool
	// Reset gives the root user that there is another password (--reset-root-password).
	Reset bool
}

// Bounds of names and passwords in bytes.
const (
	minUsername, maxUsername = 3, 50
	minPassword, maxPassword = 3, 100
)

const defaultRoot = "iggy"

// DefaultRootPassword is the public password of "whippet up" and --with-default-root-credentials.
const DefaultRootPassword = "iggy"

func rootFrom(env map[string]string, def bool, rep *Report) Root {
	r := Root{Username: env["IGGY_ROOT_USERNAME"], Password: env["IGGY_ROOT_PASSWORD"], Default: def}
	if def && r.Username != "" && r.Password != "" {
		rep.note(slog.LevelWarn, "--with-default-root-credentials ignored: WHIPPET_ROOT_USERNAME and WHIPPET_ROOT_PASSWORD are set")
	}
	for _, name := range []string{"IGGY_ROOT_USERNAME", "IGGY_ROOT_PASSWORD"} {
		if env[name] != strings.TrimSpace(env[name]) {
			rep.note(slog.LevelWarn, OwnName(name)+paddedValue)
		}
	}
	return r
}

// Credentials of the root user to be made. No password = a random one is to be made. A cluster needs one, since each of its
// nodes may be the one that makes the user.
func (r Root) Credentials(cluster bool) (user, password string, err error) {
	user, password = r.Username, r.Password
	if r.Default {
		if user == "" {
			user = defaultRoot
		}
		if password == "" {
			password = DefaultRootPassword
		}
	}
	switch {
	case user == "" && password == "" && cluster:
		return "", "", &Problem{Key: "WHIPPET_ROOT_USERNAME, WHIPPET_ROOT_PASSWORD", Takes: "must be set for the first start of a cluster"}
	case user == "" && password == "":
		return defaultRoot, "", nil
	case user == "":
		return "", "", &Problem{Key: "WHIPPET_ROOT_USERNAME", Takes: "must be set together with WHIPPET_ROOT_PASSWORD"}
	case password == "":
		return "", "", &Problem{Key: "WHIPPET_ROOT_PASSWORD", Takes: "must be set together with WHIPPET_ROOT_USERNAME"}
	case len(user) < minUsername || len(user) > maxUsername:
		return "", "", &Problem{Key: "WHIPPET_ROOT_USERNAME", Given: fmt.Sprintf("%d bytes", len(user)),
			Takes: fmt.Sprintf("expected %d to %d bytes", minUsername, maxUsername)}
	case len(password) < minPassword || len(password) > maxPassword:
		return "", "", &Problem{Key: "WHIPPET_ROOT_PASSWORD", Given: fmt.Sprintf("%d bytes", len(password)),
			Takes: fmt.Sprintf("expected %d to %d bytes", minPassword, maxPassword)}
	}
	return user, password, nil
}
