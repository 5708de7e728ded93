package mirror

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// writeACLs returns a binding for Write on the topic "t" for each word of the form permission:user.
func writeACLs(text string, origin uint64) (bindings []acl.Binding) {
	for word := range strings.FieldsSeq(text) {
		permission, user, _ := strings.Cut(word, ":")
		b := acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: "User:" + user, Host: "*", Operation: acl.Write}
		b.Permission, _ = acl.ParsePermission(permission)
		b.Origin = origin
		bindings = append(bindings, b)
	}
	return bindings
}

func TestPlanACLs(t *testing.T) {
	for name, c := range map[string]struct {
		local, copies, source, want string
		promoted, deniesWrites      bool
	}{
		"unchanged":          {copies: "allow:a", source: "allow:a"},
		"local bindings":     {local: "allow:a deny:b", source: "allow:a"},
		"restrictions first": {copies: "deny:a allow:b", source: "allow:c deny:d", want: "-b+d-a+c"},
		"an operator's deny": {source: "deny:*", want: "+*"},
		"a promotion's deny": {source: "deny:* deny:a", deniesWrites: true, want: "+a"},
		"promoted":           {copies: "allow:a", source: "deny:b", promoted: true},
		"a stale own deny":   {copies: "deny:*", source: "deny:*", promoted: true, deniesWrites: true, want: "-*"},
	} {
		m, topic, got := &metadata.Mirror{ID: 1}, copyOfT(1, wire.MirrorMirroring), ""
		if topic.Mirror.DeniesWrites = c.deniesWrites; c.promoted {
			topic.Mirror.State, m.Promoted = wire.MirrorPromoted, []string{"t"}
		}
		local := (*acl.Set)(nil).With(writeACLs(c.local, 0)...).With(writeACLs(c.copies, 1)...)
		cat := accessCatalog{[]*metadata.Topic{topic}, local}
		ops, err := newACLScope(cat, m, nil).plan(writeACLs(c.source, 0), lostTopics{}, new(findings))
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range ops {
			for _, b := range op.Remove {
				got += "-" + b.Principal
			}
			for _, b := range op.Add {
				got += "+" + b.Principal
			}
		}
		if got = strings.ReplaceAll(got, "User:", ""); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAnInvalidDenyFailsAndAnInvalidAllowIsReported(t *testing.T) {
	for _, permission := range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny} {
		bindings, problems, err := parseACLs([]kmsg.DescribeACLsResponseResource{{
			ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: "g", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			ACLs: []kmsg.DescribeACLsResponseResourceACL{{Principal: "User:a", Host: "*", Operation: 99, PermissionType: permission}},
		}})
		if allow := permission == kmsg.ACLPermissionTypeAllow; len(bindings) > 0 || (err == nil) != allow || (len(problems) == 1) != allow {
			t.Errorf("%v: got %v, %v, %v", permission, bindings, problems, err)
		}
	}
}
