package wire

// The commands in this file manage access control lists. Reading them needs the permission read_users or the cluster's Describe, and
// changing them manage_users or the cluster's Alter.

// MaxAccessList is the highest number of entries in a reply to ListACLs or ListQuotas. A page also ends after about 1 MiB.
const MaxAccessList = 10_000

// ACL allows or denies a principal an operation on resources. Enumerations have the names that Kafka's tools print; requests may write
// them in any case. In a filter, an empty field matches everything.
//
//	resource type, pattern type, name, principal, host, operation and permission str32
type ACL struct {
	ResourceType string // TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID
	PatternType  string // LITERAL or PREFIXED; in a filter also MATCH, which selects every ACL that covers Name
	Name         string // a topic's Kafka name; "*" for all; "kafka-cluster" for the cluster
	Principal    string // "User:name", "User:*" or "Group:name"
	Host         string // "*", an IP address or a CIDR range
	Operation    string // such as READ, WRITE, DESCRIBE_CONFIGS or ALL
	Permission   string // ALLOW or DENY
}

// minACLSize is that of an ACL whose fields are empty.
const minACLSize = 28

// Append encodes the ACL.
func (a ACL) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

func (a *ACL) layout(c *coder) *coder {
	c.str32(&a.ResourceType, "resource type").str32(&a.PatternType, "pattern type").str32(&a.Name, "resource name")
	c.str32(&a.Principal, "principal").str32(&a.Host, "host")
	return c.str32(&a.Operation, "operation").str32(&a.Permission, "permission")
}

func (c *coder) acls(list *[]ACL) *coder {
	return c.list(list, "ACLs", minACLSize, func(a *ACL) { a.layout(c) })
}

// AccessPage selects a page of ACLs or quotas.
//
//	limit u32, search str32, after str32
type AccessPage struct {
	Limit  uint32 // 0 or a higher value means MaxAccessList
	Search string // text that one of an entry's names must contain, in any case
	After  string // Next of the previous page
}

func (c *coder) accessPage(p *AccessPage) *coder {
	return c.u32(&p.Limit).str32(&p.Search, "search text").str32(&p.After, "cursor")
}

// ListACLs requests a page of the ACLs that a filter selects, sorted by resource and principal (9060). Reply: ACLs.
//
//	filter, page
type ListACLs struct {
	Filter ACL
	Page   AccessPage
}

// Code is CodeListACLs.
func (*ListACLs) Code() Code { return CodeListACLs }

// Append encodes the body.
func (l *ListACLs) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *ListACLs) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *ListACLs) layout(c *coder) *coder { return l.Filter.layout(c).accessPage(&l.Page) }

// ACLs is the reply to ListACLs.
//
//	refusal, total u32, next str32, list of ACLs
type ACLs struct {
	Refusal Refusal
	Total   uint32 // on all pages
	Next    string // empty on the last page
	ACLs    []ACL
}

// Append encodes the payload.
func (l *ACLs) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the payload.
func (l *ACLs) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *ACLs) layout(c *coder) *coder {
	return c.refusal(&l.Refusal).u32(&l.Total).str32(&l.Next, "cursor").acls(&l.ACLs)
}

// CreateACLs adds all of its ACLs or none, and skips those that exist (9061). Reply: AccessChange.
//
//	dry run u8, lenient u8, list of ACLs, optionally skip promotion denies u8
type CreateACLs struct {
	DryRun bool
	// Lenient also accepts ACLs that can never match, as Kafka does: one for a host name, say, or for a principal of an unknown type.
	// It is meant for imports, and leaves the ACLs that a mirror has copied to that mirror.
	Lenient bool
	ACLs    []ACL
	// SkipPromotionDenies omits each ACL that denies everyone's writes to a promoted topic, as a mirror's promotion does at its source.
	// Servers before 0.5.0 ignore it.
	SkipPromotionDenies bool
}

// Code is CodeCreateACLs.
func (*CreateACLs) Code() Code { return CodeCreateACLs }

// Append encodes the body.
func (q *CreateACLs) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CreateACLs) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CreateACLs) layout(c *coder) *coder {
	return c.bool(&q.DryRun, &q.Lenient).acls(&q.ACLs).trailingBool(&q.SkipPromotionDenies)
}

// DeleteACLs deletes the ACLs that any of its filters selects (9062). Reply: AccessChange.
//
//	list of filters
type DeleteACLs struct{ Filters []ACL }

// Code is CodeDeleteACLs.
func (*DeleteACLs) Code() Code { return CodeDeleteACLs }

// Append encodes the body.
func (d *DeleteACLs) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the body.
func (d *DeleteACLs) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *DeleteACLs) layout(c *coder) *coder { return c.acls(&d.Filters) }

// AccessChange is the reply to CreateACLs, DeleteACLs, AlterQuotas and DeleteUserTokens.
//
//	refusal, count u32, unless none were skipped: skipped u32, note str32
type AccessChange struct {
	Refusal Refusal
	Count   uint32 // of the ACLs that were created or deleted; 0 for quotas
	// Skipped counts the ACLs that [CreateACLs.SkipPromotionDenies] has omitted, and Note describes them.
	Skipped uint32
	Note    string
}

// Append encodes the payload.
func (p *AccessChange) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *AccessChange) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *AccessChange) layout(c *coder) *coder {
	c.refusal(&p.Refusal).u32(&p.Count)
	if c.optional(p.Skipped > 0) {
		c.u32(&p.Skipped)
	}
	if p.Skipped > 0 {
		c.str32(&p.Note, "note")
	}
	return c
}

// CheckAccess asks whether a user may perform an operation on a resource, which need not exist (9063). Reply: AccessDecision.
//
//	user, host, operation, resource type and name str32, [groups str32]
type CheckAccess struct {
	User         string // a name, without "User:"
	Host         string // the client's IP address; empty = one that no ACL names
	Operation    string
	ResourceType string
	Name         string // may be empty for the cluster
	Groups       string // the groups that the user's token would name, separated by "\n"; servers before 0.7.0 ignore them
}

// Code is CodeCheckAccess.
func (*CheckAccess) Code() Code { return CodeCheckAccess }

// Append encodes the body.
func (q *CheckAccess) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CheckAccess) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CheckAccess) layout(c *coder) *coder {
	c.str32(&q.User, "user name").str32(&q.Host, "host").str32(&q.Operation, "operation")
	c.str32(&q.ResourceType, "resource type").str32(&q.Name, "resource name")
	if c.optional(q.Groups != "") {
		c.str32(&q.Groups, "groups")
	}
	return c
}

// AccessDecision is the reply to CheckAccess.
//
//	refusal, allowed u8, reason str32, list of notes str32, has ACL u8, [ACL]
type AccessDecision struct {
	Refusal Refusal
	Allowed bool
	Reason  string   // names the deciding ACL or permission
	Notes   []string // what else the outcome of a real request depends on
	ACL     *ACL     // nil unless an ACL has decided
}

// Append encodes the payload.
func (d *AccessDecision) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the payload.
func (d *AccessDecision) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *AccessDecision) layout(c *coder) *coder {
	c.refusal(&d.Refusal).bool(&d.Allowed).str32(&d.Reason, "reason").texts(&d.Notes, "notes")
	if c.flagged(&d.ACL) {
		d.ACL.layout(c)
	}
	return c
}
