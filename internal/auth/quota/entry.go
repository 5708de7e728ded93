package quota

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Key is a kind of quota. Its values are stored in the metadata log.
type Key uint8

// The keys. All limits are per node.
const (
	ProducerByteRate       Key = iota // bytes per second
	ConsumerByteRate                  // bytes per second
	RequestPercentage                 // 1 is 100 requests per second
	ControllerMutationRate            // partitions created or deleted per second
	ConnectionCreationRate            // connections per second, of an address
	ConnectionsMax                    // open connections of a user or an address; Kafka has no such quota
	KeyCount
)

var keyNames = [KeyCount]string{
	"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate",
	"connections_max",
}

func (k Key) String() string {
	if k >= KeyCount {
		return fmt.Sprintf("key %d", uint8(k))
	}
	return keyNames[k]
}

// ParseKey returns the key of a name.
func ParseKey(name string) (Key, error) {
	i := slices.Index(keyNames[:], name)
	if i < 0 {
		return 0, fmt.Errorf("unknown quota %q: use one of %s", name, strings.Join(keyNames[:], ", "))
	}
	return Key(i), nil
}

// appliesTo returns an error if an entity cannot have the key.
func (k Key) appliesTo(e Entity) error {
	switch address := e.IP.Kind != Absent; {
	case k >= KeyCount:
		return fmt.Errorf("unknown quota %v", k)
	case k == ConnectionsMax && e.ClientID.Kind != Absent:
		return fmt.Errorf("%v applies to a user or an IP address, not to a client id", k)
	case k == ConnectionCreationRate && !address:
		return fmt.Errorf("%v applies only to an IP address", k)
	case k < ConnectionCreationRate && address:
		return fmt.Errorf("%v applies to a user or a client id, not to an IP address", k)
	}
	return nil
}

func (k Key) checkValue(value float64) error {
	switch {
	case !(value > 0) || math.IsInf(value, 0):
		return fmt.Errorf("%v must be a positive number, not %v", k, value)
	case k != RequestPercentage && k != ControllerMutationRate && value != math.Trunc(value):
		return fmt.Errorf("%v must be a whole number, not %v", k, value)
	}
	return nil
}

// Values holds a value for each key. Quotas are positive, so 0 means that the key is not set.
type Values [KeyCount]float64

// All yields the keys that are set, with their values.
func (v Values) All(yield func(Key, float64) bool) {
	for k, value := range v {
		if value != 0 && !yield(Key(k), value) {
			return
		}
	}
}

// Entry is the quotas of one entity.
type Entry struct {
	Entity Entity
	Values Values
}

// Changes returns the changes that set the entry's values.
func (e Entry) Changes() (changes []Change) {
	for k, value := range e.Values.All {
		changes = append(changes, Change{Entity: e.Entity, Key: k, Value: value})
	}
	return changes
}

// Change sets or removes one quota. Removing a quota that is not set has no effect.
type Change struct {
	Entity Entity
	Key    Key
	Value  float64 // ignored if Remove is set
	Remove bool
}

// Validate returns the reason why a change cannot be applied.
func (c Change) Validate() error {
	if err := c.Entity.Validate(); err != nil {
		return err
	}
	if err := c.Key.appliesTo(c.Entity); err != nil || c.Remove {
		return err
	}
	return c.Key.checkValue(c.Value)
}

func (c Change) String() string {
	if c.Remove {
		return fmt.Sprintf("%v: remove %v", c.Entity, c.Key)
	}
	return fmt.Sprintf("%v: %v=%v", c.Entity, c.Key, c.Value)
}
