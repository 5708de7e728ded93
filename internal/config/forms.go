package config

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
)

// paddedValue follows the name of a value that is used verbatim, such as a password.
const paddedValue = " begins or ends with white space, which is part of the value"

// assign sets a key. Text that is invalid only because of its case, or of white space or quotes around it, is corrected. Text that is
// valid as it stands keeps its meaning, with a warning if that is unlikely to be the intended one.
func (l *loader) assign(c *Config, k key, v any) error {
	err := k.set(c, v)
	text, ok := v.(string)
	trimmed := strings.TrimSpace(text)
	if !ok || trimmed == "" {
		return err
	}
	if err != nil {
		if quoted(trimmed) && len(trimmed) > 2 { // docker run --env-file keeps quotes
			trimmed = trimmed[1 : len(trimmed)-1]
		}
		if k.set(c, trimmed) == nil || !k.secret && (k.set(c, strings.ToLower(trimmed)) == nil || k.set(c, strings.ToUpper(trimmed)) == nil) {
			return nil
		}
		return err
	}
	where := l.origins[k.path].Where
	if text != strings.TrimSpace(text) && k.get(c) == v && k.path != "encryption.key" { // white space separates keys
		l.rep.note(slog.LevelWarn, k.path+paddedValue, "where", where)
	}
	if l.origins[k.path].Source == "file" && bracedReference.MatchString(text) {
		l.rep.note(slog.LevelWarn, "${...} is literal in the configuration file: variables are not expanded", "key", k.path, "where", where)
	}
	if k.duration && units.AmbiguousM(text) {
		l.rep.note(slog.LevelWarn, "M is read as minutes in the configuration; write min, or months", "key", k.path, "where", where)
	}
	return nil
}

var (
	bracedReference = regexp.MustCompile(`\$\{\w+[^}]*\}`)
	// addressKey matches the keys whose values are hosts or addresses.
	addressKey = regexp.MustCompile(`[._](address|advertised|ip|join)$`)
	// addressPrefix matches a URL's scheme or the name of a Kafka listener.
	addressPrefix = regexp.MustCompile(`[\w+]+://`)
)

// addressRemedy completes the message about an invalid address that has the form of Kafka's listeners or of a URL. The prefix is not
// just dropped, because it may ask for TLS.
func addressRemedy(key string, v any) string {
	prefix := addressPrefix.FindString(fmt.Sprint(v))
	switch {
	case key == "node.advertised_address" && !invalidEndpoint(fmt.Sprint(v)):
		return ". For a mapped Kafka port, set kafka.advertised_address"
	case prefix == "" || !addressKey.MatchString(key):
		return ""
	case strings.HasPrefix(key, "kafka."):
		return ", without the prefix " + prefix + ". Set TLS with kafka.tls.enabled, and more listeners with kafka.listeners; " +
			"SASL is required unless kafka.anonymous_user is set"
	}
	return ", without the prefix " + prefix
}

// toToken trims a bearer token, since an HTTP header cannot carry white space or a byte order mark around it. A blank one is kept:
// none at all would turn authentication off.
func toToken(v any) (string, error) {
	text, err := toString(v)
	if trimmed := strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")); trimmed != "" {
		text = trimmed
	}
	return text, err
}
