package metadata

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/wire"
)

// During a rolling upgrade, the older nodes must understand everything that the newer ones write. A node therefore uses a feature only
// after the leader has recorded that all nodes support its version ([OpRaiseVersion]). Until then every node can be rolled back. The
// cluster version never decreases, whichever nodes are down later.
//
// A node that meets an entry that it does not know stops applying entries (replica.ErrUnknownEntry); it never skips one.

// Oldest is the cluster version of the previous release. No older node gets a link, so a leader raises the version to it before any
// other entry, and nodes serve only from then on ([Catalog.InService]). Only this package needs to know of earlier versions.
const Oldest = transport.Oldest

// Newest is the highest cluster version that this build supports. It is constant once the package is initialized.
var Newest uint16 = 16

// A Feature is a change that older nodes would misread. Its value is the cluster version that introduces it. An operation names its
// feature in its row of the operations table; other code asks [Catalog.Supports].
type Feature uint16

// The features of the versions above [Oldest]. When that rises, they move to version_history.go or are deleted.
const (
	// Every replica flushes before it acknowledges, unless its topic has [WriteCaching]. An older node flushes only for topics with the
	// durability "persisted", and knows neither the config nor the call that confirms a change of it.
	DurableTopics Feature = 16
	// A coordinator logs what a Kafka group has read without a commit, and asks the primaries where it resumes.
	ResumedGroups Feature = 16
	// A forwarded retry has the time of its first attempt.
	DatedRetries Feature = 16
	// The state of a mirror's topic says that it has failed over.
	FailoverGaps Feature = 16
	// Entries can have [Ends]. A purge trims to them, and a partition can continue the offsets of its predecessor. An older node restarts
	// the offsets in both cases.
	ContinuedOffsets Feature = 16
	// The catalog remembers the settings of deleted topics, so that automatic creation does not replace them.
	DeletedTopicSettings Feature = 16
	// The catalog remembers that a topic was restored, so that the schema registry does not reuse the ids of the original cluster.
	RestoreMark Feature = 16
	// A queue keeps its dead jobs, and remembers the canceled and replayed ones. A share group has the defaults of a queue.
	KeptJobs Feature = 16
	// A backup takes a snapshot of the transactions, and a restore announces a gap. An older node knows neither request.
	ConsistentBackups Feature = 16
	// The denies of all groups apply to an entry with acl.UnknownGroups. An older node applies none of them.
	UnknownGroupDenies Feature = 16
	// The catalog records logouts and root's former passwords, a reset or a deactivation deletes the user's access tokens, and an entry
	// fails if the login of its author has ended.
	EndedLogins Feature = 16
	// A consumer group remembers its creator. Permission to read a topic neither deletes the groups of others, nor creates a queue.
	GuardedConsumers Feature = 16
	// A user has sources, its allow ACLs end with its name, and a grant needs its stream or topic.
	OwnedNames Feature = 16
	// The views of routes can rise with the metadata position. The client would then refuse the routes of an older node.
	RisingViews Feature = 16
)

// Version returns the cluster version that introduces f.
func (f Feature) Version() uint16 { return uint16(f) }

// SupportedBy reports whether a version includes f. It is for versions other than the catalog's, such as a peer's or a checkpoint's.
func (f Feature) SupportedBy(version uint16) bool { return version >= f.Version() }

// Supports reports whether the cluster version includes f, so that all nodes understand it.
func (c *Catalog) Supports(f Feature) bool { return f.SupportedBy(c.version) }

// RaiseVersion is the body of [OpRaiseVersion]: all nodes speak a version, which [Newest] has been for each of them.
type RaiseVersion struct{ Version uint16 }

// Append encodes the body of the command.
func (o *RaiseVersion) Append(dst []byte) []byte { return o.append(dst) }

func (o *RaiseVersion) append(dst []byte) []byte { return le.AppendUint16(dst, o.Version) }
func (o *RaiseVersion) decode(r *reader)         { o.Version = r.U16() }

// apply never lowers it: two leaders can record one after the other.
func (o *RaiseVersion) apply(c *change) wire.ErrorCode {
	if before := c.catalog.version; o.Version > before {
		c.catalog.version, c.changed = o.Version, true
		if !v9KafkaTopics.SupportedBy(before) {
			c.renameKafkaTopics(slices.Collect(c.catalog.Topics()))
		}
		if !KeptJobs.SupportedBy(before) && c.catalog.Supports(KeptJobs) {
			c.adoptQueueDefaults()
		}
		if !OwnedNames.SupportedBy(before) && c.catalog.Supports(OwnedNames) {
			c.catalog.dropDanglingGrants()
		}
	}
	return 0
}

// unknown says that an entry or a checkpoint is of a newer release.
func unknown(format string, args ...any) error {
	return fmt.Errorf("metadata: "+format+": %w", append(args, replica.ErrUnknownEntry)...)
}
