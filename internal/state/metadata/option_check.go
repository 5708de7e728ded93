package metadata

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

const (
	maxReplicationFactor = 32
	streamKeyLength      = 32
)

// NeedsUpgrade says why an option is refused with [wire.ErrFeatureUnavailable].
const NeedsUpgrade = "is not available until every node has been upgraded"

// OptionError names the option that a request is refused for. It is the cause of a [StatusError].
type OptionError struct {
	Key    string
	Reason string // for users; may be empty
}

// Error names the option.
func (e *OptionError) Error() string { return fmt.Sprintf("option %.64q", e.Key) }

func refuseOption(code wire.ErrorCode, key string) error {
	return &StatusError{Code: code, Cause: &OptionError{Key: key}}
}

// ExplainRefusal describes an error of [NewUpdate] or [CheckCreateOptions] for users.
func ExplainRefusal(err error) string {
	_, text := command.Describe(wire.StatusOf(err))
	if option, ok := errors.AsType[*OptionError](err); ok {
		return option.Error() + ": " + cmp.Or(option.Reason, OptionHint(option.Key, wire.StatusOf(err)), text)
	}
	if status, ok := errors.AsType[*StatusError](err); ok && status.Cause != nil {
		return status.Cause.Error()
	}
	return text
}

// optionRules finds the flags of a scope's options, including the internal ones that the catalog does not list.
func optionRules(scope wire.OptionScope) map[string]command.OptionFlags {
	rules := map[string]command.OptionFlags{"critical_keys": command.OptionReadOnly}
	if scope == wire.ScopeStream {
		rules["encryption_key_wrapped"] = command.OptionReadOnly
	}
	for _, o := range (OptionView{}).Catalog(scope) {
		rules[o.Key] = o.Flags
	}
	return rules
}

// checkKeys refuses unknown keys, and then read-only ones.
func checkKeys(rules map[string]command.OptionFlags, keys []string) error {
	for _, key := range keys {
		if _, known := rules[key]; !known {
			return refuseOption(wire.ErrUnsupportedOptionKey, key)
		}
	}
	for _, key := range keys {
		if rules[key]&command.OptionReadOnly != 0 {
			return refuseOption(command.ErrReadOnlyOption, key)
		}
	}
	return nil
}

func keysOf(options wire.Options) []string {
	keys := make([]string, len(options))
	for i, o := range options {
		keys[i] = o.Key
	}
	return keys
}

// CheckCreateOptions checks the options of a new topic, stream or user against the catalog. The error is a [*StatusError] with an
// [*OptionError]. Keys are checked before values.
func CheckCreateOptions(scope wire.OptionScope, options wire.Options) error {
	if err := checkKeys(optionRules(scope), keysOf(options)); err != nil {
		return err
	}
	for _, o := range options {
		if o.Key == OptName || o.Key == OptUsername || o.Key == OptStatus { // the command has a field for it
			return refuseOption(wire.ErrInvalidOptionValue, o.Key)
		}
	}
	for _, o := range options {
		if o.Key == OptEncryptionKey {
			return refuseStreamKey(o.Value)
		}
		if _, err := parseTopicOption(o); err != nil {
			return err
		}
	}
	return nil
}

// refuseStreamKey tells a malformed key from one that is merely not supported.
func refuseStreamKey(v wire.Value) error {
	valid := v.Kind == wire.KindRaw && len(v.Data) == streamKeyLength
	if v.Kind == wire.KindString {
		key, err := base64.StdEncoding.DecodeString(string(v.Data))
		valid = err == nil && len(key) == streamKeyLength && base64.StdEncoding.EncodeToString(key) == string(v.Data)
	}
	if !valid {
		return refuseOption(wire.ErrInvalidEncryptionKey, OptEncryptionKey)
	}
	return refuseOption(command.ErrStreamEncryptionUnavailable, OptEncryptionKey)
}

// parseTopicOption returns the value of a topic's option in the kind of the catalog. The zero Value means that it counts as absent.
func parseTopicOption(o wire.Option) (wire.Value, error) {
	if IsSetting(o.Key) {
		return parseSetting(o)
	}
	switch o.Key {
	case OptResizePolicy:
		if policy := strings.ToLower(textOf(o.Value)); policy == resizeMutable || policy == resizeFixed {
			return wire.StringValue(policy), nil
		}
		return wire.Value{}, refuseOption(wire.ErrInvalidOptionValue, o.Key)
	case OptReplicationFactor:
		return parseReplicationFactor(o.Value)
	case OptKafkaName:
		return parseKafkaName(o.Value)
	}
	defaults := wire.DefaultTopicOptions()
	defaults.SegmentSize = 0 // the size limit is compared with the topic's real segment size later
	t, err := wire.ResolveTopicOptions(wire.Options{o}, 0, defaults)
	if err != nil {
		return wire.Value{}, refuseOption(wire.StatusOf(err), o.Key)
	}
	value, _ := t.Explicit.Get(o.Key)
	return value, nil
}

func parseReplicationFactor(v wire.Value) (wire.Value, error) {
	n, err := v.AsUint32()
	if v.Kind == wire.KindString {
		var parsed uint64
		parsed, err = strconv.ParseUint(strings.TrimSpace(string(v.Data)), 10, 32)
		n = uint32(parsed)
	}
	switch {
	case err != nil:
		return wire.Value{}, refuseOption(wire.ErrInvalidOptionValue, OptReplicationFactor)
	case n < 1 || n > maxReplicationFactor:
		return wire.Value{}, refuseOption(wire.ErrInvalidReplicationFactor, OptReplicationFactor)
	}
	return wire.Uint32Value(n), nil
}

// textOf is the text of a string value, and empty for any other.
func textOf(v wire.Value) string {
	if v.Kind != wire.KindString || !utf8.Valid(v.Data) {
		return ""
	}
	return string(v.Data)
}

// checkUpdateKeys refuses the keys of an update, in the order that clients rely on.
func checkUpdateKeys(q *command.UpdateResource) error {
	keys := append(keysOf(q.Set), q.Reset...)
	if sorted := slices.Sorted(slices.Values(keys)); len(slices.Compact(sorted)) < len(keys) {
		return &StatusError{Code: wire.ErrInvalidCommand, Cause: errors.New("the update names an option twice")}
	}
	rules := optionRules(q.Scope)
	if err := checkKeys(rules, keys); err != nil {
		return err
	}
	for _, key := range keys {
		if rules[key]&command.OptionUpdatable == 0 {
			return refuseOption(command.ErrOptionNotUpdatable, key)
		}
	}
	for _, key := range q.Reset {
		if rules[key]&command.OptionResettable == 0 {
			return refuseOption(command.ErrOptionNotResettable, key)
		}
	}
	return nil
}

// set checks the value of an updatable option and adds it to the update.
func (u *Update) set(o wire.Option) error {
	text := textOf(o.Value)
	switch o.Key {
	case OptName:
		if u.Name = text; text != "" && len(text) <= 255 {
			return nil
		}
		if u.Scope == wire.ScopeStream {
			return refuseOption(wire.ErrInvalidStreamName, o.Key)
		}
		return refuseOption(wire.ErrInvalidTopicName, o.Key)
	case OptUsername:
		if u.Name = text; !credential.ValidUsername(text) {
			return refuseOption(wire.ErrInvalidUsername, o.Key)
		}
	case OptStatus:
		if u.Status = map[string]wire.UserStatus{"active": wire.UserActive, "inactive": wire.UserInactive}[text]; u.Status == 0 {
			return refuseOption(wire.ErrInvalidUserStatus, o.Key)
		}
	default:
		value, err := parseTopicOption(o)
		if value.Kind != 0 {
			u.Set = u.Set.Set(keep(o.Key), value)
		}
		return err
	}
	return nil
}
