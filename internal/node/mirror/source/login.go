package source

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The SASL mechanisms of a profile.
const (
	mechanismPlain  = "PLAIN"
	mechanismSHA256 = "SCRAM-SHA-256"
	mechanismSHA512 = "SCRAM-SHA-512"
	mechanismOAuth  = "OAUTHBEARER"
	mechanismIAM    = "AWS_MSK_IAM"
)

// saslSettings identify a login. They hold no token, because a change of them closes all connections.
type saslSettings struct {
	Mechanism string `toml:"mechanism"`
	passwordSettings
	oauthSettings
	iamSettings
}

type passwordSettings struct {
	Username     string `toml:"username"`
	Password     string `toml:"password"`
	PasswordFile string `toml:"password_file"`
}

func (s saslSettings) equal(other saslSettings) bool { return reflect.DeepEqual(s, other) }

func (p *profile) loadSASL(d Profiles) (err error) {
	s := &p.SASL
	if s.equal(saslSettings{}) {
		return nil
	}
	s.Mechanism = strings.ToUpper(s.Mechanism)
	used := saslSettings{Mechanism: s.Mechanism}
	switch s.Mechanism {
	case mechanismPlain, mechanismSHA256, mechanismSHA512:
		err = s.passwordSettings.load(d)
		used.passwordSettings = s.passwordSettings
	case mechanismOAuth:
		err = s.oauthSettings.load(d)
		used.oauthSettings = s.oauthSettings
	case mechanismIAM:
		err = s.iamSettings.check()
		used.iamSettings = s.iamSettings
	default:
		return errors.New("sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM")
	}
	switch {
	case err != nil:
		return err
	case !s.equal(used):
		return fmt.Errorf("[sasl] has a key that %s does not use; %s", s.Mechanism, saslKeys)
	case p.TLS.Enabled:
	case s.Mechanism == mechanismPlain && !p.Insecure:
		return errors.New("PLAIN without TLS sends the password unencrypted: set tls.enabled = true, or insecure = true")
	case s.Mechanism == mechanismOAuth, s.Mechanism == mechanismIAM:
		return fmt.Errorf("%s needs tls.enabled = true", s.Mechanism)
	}
	return nil
}

const saslKeys = "PLAIN and SCRAM use username, password and password_file; OAUTHBEARER uses token_file, token_url, token_ca_file, " +
	"client_id, client_secret, client_secret_file, scope and extensions; AWS_MSK_IAM uses aws_profile and role_arn"

func (s *passwordSettings) load(d Profiles) (err error) {
	if s.Username == "" || (s.Password == "") == (s.PasswordFile == "") {
		return errors.New("[sasl] needs a username, and either a password or a password_file")
	}
	if s.PasswordFile != "" {
		s.Password, err = d.readSecret("sasl.password_file", s.PasswordFile)
	}
	return err
}

// readSecret returns the file that a key names, without its last line break.
func (d Profiles) readSecret(key, name string) (string, error) {
	text, err := d.read(name)
	if err != nil {
		return "", fmt.Errorf("%s: %w", key, err)
	}
	secret := strings.TrimRight(string(text), "\r\n")
	if secret == "" {
		return "", fmt.Errorf("%s is empty", key)
	}
	return secret, nil
}

// Logins lets the clients of a node share the tokens of each profile. The zero value is ready, and it may be used concurrently.
type Logins struct {
	mu        sync.Mutex
	byProfile map[string]login
}

type login struct {
	settings   saslSettings
	mechanisms []sasl.Mechanism
}

// mechanisms returns the same ones for a profile until its settings change.
func (l *Logins) mechanisms(cfg *Config, s saslSettings) []sasl.Mechanism {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byProfile == nil {
		l.byProfile = map[string]login{}
	}
	if !l.byProfile[cfg.Profile].settings.equal(s) {
		l.byProfile[cfg.Profile] = login{s, s.newMechanisms(cfg)}
	}
	return l.byProfile[cfg.Profile].mechanisms
}

func (s saslSettings) newMechanisms(cfg *Config) []sasl.Mechanism {
	switch s.Mechanism {
	case mechanismPlain:
		return []sasl.Mechanism{plain.Auth{User: s.Username, Pass: s.Password}.AsMechanism()}
	case mechanismSHA256:
		return []sasl.Mechanism{scram.Auth{User: s.Username, Pass: s.Password}.AsSha256Mechanism()}
	case mechanismSHA512:
		return []sasl.Mechanism{scram.Auth{User: s.Username, Pass: s.Password}.AsSha512Mechanism()}
	case mechanismOAuth:
		return []sasl.Mechanism{s.oauthSettings.newMechanism(cfg.Profiles, cfg.Dial)}
	case mechanismIAM:
		return []sasl.Mechanism{s.iamSettings.newMechanism(cfg.AWS)}
	}
	return nil
}
