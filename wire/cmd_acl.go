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
func (a ACL) Append(dst []byte) []byte {
	return appendTexts(dst, a.ResourceType, a.PatternType, a.Name, a.Principal, a.Host, a.Operation, a.Permission)
}

func appendACLs(dst []byte, list []ACL) []byte {
	return appendEach(dst, list, func(dst []byte, a ACL) []byte { return a.Append(dst) })
}

func (r *reader) acl() ACL {
	return ACL{
		r.str32("resource type"), r.str32("pattern type"), r.str32("resource name"), r.str32("principal"), r.str32("host"),
		r.str32("operation"), r.str32("permission"),
	}
}

func (r *reader) acls() []ACL { return readEach(r, "ACLs", minACLSize, r.acl) }

// AccessPage selects a page of ACLs or quotas.
//
//	limit u32, search str32, after str32
type AccessPage struct {
	Limit  uint32 // 0 or a higher value means MaxAccessList
	Search string // text that one of an entry's names must contain, in any case
	After  string // Next of the previous page
}

func (p *AccessPage) append(dst []byte) []byte {
	return appendTexts(le.AppendUint32(dst, p.Limit), p.Search, p.After)
}

func (r *reader) accessPage() AccessPage {
	return AccessPage{r.u32(), r.str32("search text"), r.str32("cursor")}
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
func (l *ListACLs) Append(dst []byte) []byte { return l.Page.append(l.Filter.Append(dst)) }

// Decode reads the body.
func (l *ListACLs) Decode(src []byte) error {
	r := reader{b: src}
	*l = ListACLs{r.acl(), r.accessPage()}
	return r.err()
}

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
func (l *ACLs) Append(dst []byte) []byte {
	return appendACLs(appendStr32(le.AppendUint32(l.Refusal.append(dst), l.Total), l.Next), l.ACLs)
}

// Decode reads the payload.
func (l *ACLs) Decode(src []byte) error {
	r := reader{b: src}
	*l = ACLs{r.refusal(), r.u32(), r.str32("cursor"), r.acls()}
	return r.err()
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
func (c *CreateACLs) Append(dst []byte) []byte {
	if dst = appendACLs(appendBool(appendBool(dst, c.DryRun), c.Lenient), c.ACLs); c.SkipPromotionDenies {
		dst = appendBool(dst, true)
	}
	return dst
}

// Decode reads the body.
func (c *CreateACLs) Decode(src []byte) error {
	r := reader{b: src}
	*c = CreateACLs{r.bool(), r.bool(), r.acls(), r.left() > 0 && r.bool()}
	return r.err()
}

// DeleteACLs deletes the ACLs that any of its filters selects (9062). Reply: AccessChange.
//
//	list of filters
type DeleteACLs struct{ Filters []ACL }

// Code is CodeDeleteACLs.
func (*DeleteACLs) Code() Code { return CodeDeleteACLs }

// Append encodes the body.
func (d *DeleteACLs) Append(dst []byte) []byte { return appendACLs(dst, d.Filters) }

// Decode reads the body.
func (d *DeleteACLs) Decode(src []byte) error {
	r := reader{b: src}
	d.Filters = r.acls()
	return r.err()
}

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
func (c *AccessChange) Append(dst []byte) []byte {
	if dst = le.AppendUint32(c.Refusal.append(dst), c.Count); c.Skipped > 0 {
		dst = appendStr32(le.AppendUint32(dst, c.Skipped), c.Note)
	}
	return dst
}

// Decode reads the payload.
func (c *AccessChange) Decode(src []byte) error {
	r := reader{b: src}
	*c = AccessChange{Refusal: r.refusal(), Count: r.u32()}
	if r.left() > 0 {
		if c.Skipped = r.u32(); c.Skipped > 0 {
			c.Note = r.str32("note")
		}
	}
	return r.err()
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
func (c *CheckAccess) Append(dst []byte) []byte {
	dst = appendTexts(dst, c.User, c.Host, c.Operation, c.ResourceType, c.Name)
	if c.Groups != "" {
		dst = appendStr32(dst, c.Groups)
	}
	return dst
}

// Decode reads the body.
func (c *CheckAccess) Decode(src []byte) error {
	r := reader{b: src}
	*c = CheckAccess{r.str32("user name"), r.str32("host"), r.str32("operation"), r.str32("resource type"), r.str32("resource name"), ""}
	if r.left() > 0 {
		c.Groups = r.str32("groups")
	}
	return r.err()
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
func (d *AccessDecision) Append(dst []byte) []byte {
	dst = appendEach(appendStr32(appendBool(d.Refusal.append(dst), d.Allowed), d.Reason), d.Notes, appendStr32)
	if dst = appendBool(dst, d.ACL != nil); d.ACL != nil {
		dst = d.ACL.Append(dst)
	}
	return dst
}

// Decode reads the payload.
func (d *AccessDecision) Decode(src []byte) error {
	r := reader{b: src}
	*d = AccessDecision{Refusal: r.refusal(), Allowed: r.bool(), Reason: r.str32("reason"), Notes: r.texts("notes")}
	if r.bool() {
		d.ACL = new(r.acl())
	}
	return r.err()
}
