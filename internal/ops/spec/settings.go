package spec

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

// Config returns a config of a topic or a queue in Kafka's form, whose numbers have no units. It does not validate it.
func Config(key, text string) (name, value string) {
	name = units.Keyword(key)
	return name, units.KafkaConfigValue(name, strings.TrimSpace(text))
}

// Configs has configs in Kafka's form, by name.
type Configs map[string]string

// Set converts and adds a config. It refuses a name that is set already.
func (c Configs) Set(key, text string) error {
	name, value := Config(key, text)
	if _, twice := c[name]; twice {
		return fmt.Errorf("%s is set twice", name)
	}
	c[name] = value
	return nil
}

// Queue has the settings of a queue that have a flag of their own. One that is not given is nil.
type Queue struct {
	Lock                      *time.Duration
	MaxDeliveries             *uint32
	Backoff, MaxBackoff       *time.Duration
	DeadLetter                *string
	OrderByKey, HoldRetention *bool
	MaxLocks                  *uint32
	AllowDelays               *bool
}

// Configs returns the given settings as configs. start may be nil.
func (q Queue) Configs(start *string) Configs {
	configs := Configs{}
	if start != nil {
		configs[wire.QueueStart] = units.KafkaConfigValue(wire.QueueStart, *start)
	}
	setConfig(configs, wire.QueueLockDuration, q.Lock)
	setConfig(configs, wire.QueueMaxDeliveries, q.MaxDeliveries)
	setConfig(configs, wire.QueueBackoff, q.Backoff)
	setConfig(configs, wire.QueueMaxBackoff, q.MaxBackoff)
	setConfig(configs, wire.QueueDeadLetterTopic, q.DeadLetter)
	setConfig(configs, wire.QueueOrderByKey, q.OrderByKey)
	setConfig(configs, wire.QueueHoldRetention, q.HoldRetention)
	setConfig(configs, wire.QueueMaxLocks, q.MaxLocks)
	setConfig(configs, wire.QueueAllowDelays, q.AllowDelays)
	return configs
}

func setConfig[T any](configs Configs, key string, flag *T) {
	if flag == nil {
		return
	}
	if d, isDuration := any(*flag).(time.Duration); isDuration {
		configs[key] = strconv.FormatFloat(float64(d)/float64(time.Millisecond), 'f', -1, 64) // the server refuses a fraction
	} else {
		configs[key] = fmt.Sprint(*flag)
	}
}

// Quota returns the validated change that sets a quota of an entity.
func Quota(e quota.Entity, key, text string) (c quota.Change, err error) {
	c.Entity = e
	c.Key, err = quota.ParseKey(units.Keyword(key))
	if err != nil {
		return c, err
	}
	c.Value, err = units.ParseQuota(c.Key.String(), text)
	if err != nil {
		return c, err
	}
	return c, c.Validate()
}
