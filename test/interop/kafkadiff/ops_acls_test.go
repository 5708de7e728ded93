package kafkadiff

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
)

const aclFilter = "resource=topic|group|transactional_id|any pattern=match|literal|prefixed|any operation=any|all|read " +
	"permission=any|allow|deny principal=any|alice|* host=any|*"

// ACLs name only the resources of their sequence. The cluster and the wildcard would affect the others.
var aclOperations = map[string]operation{
	"CreateAcls": {
		"resource=topic pattern=literal|prefixed|prefixed|prefixed|prefixed operation=all permission=allow|deny|deny principal=alice|*|bob " +
			"host=*|127.0.0.1|192.0.2.1",
		func(s *session, st step) { s.change(kmsg.CreateACLs, 3, fields{"Creations": s.binding(st)}) },
	},
	"DeleteAcls":   {aclFilter, func(s *session, st step) { s.change(kmsg.DeleteACLs, 3, fields{"Filters": s.binding(st)}) }},
	"DescribeAcls": {aclFilter, func(s *session, st step) { s.ask(kmsg.DescribeACLs, 3, s.binding(st)) }},
}

func (s *session) binding(st step) fields {
	resource, badResource := kmsg.ParseACLResourceType(st.arg("resource"))
	pattern, badPattern := kmsg.ParseACLResourcePatternType(st.arg("pattern"))
	op, badOperation := kmsg.ParseACLOperation(st.arg("operation"))
	permission, badPermission := kmsg.ParseACLPermissionType(st.arg("permission"))
	if err := errors.Join(badResource, badPattern, badOperation, badPermission); err != nil {
		panic(failure(err.Error()))
	}
	name := s.prefix
	if pattern != kmsg.ACLResourcePatternTypePrefixed {
		name += map[string]string{"topic": "a", "any": "a", "group": "g", "transactional_id": "p"}[st.arg("resource")]
	}
	return fields{
		"ResourceType": resource, "ResourceName": name, "ResourcePatternType": pattern, "Operation": op, "PermissionType": permission,
		"Principal": when(st.arg("principal") != "any", "User:"+st.arg("principal")), "Host": when(st.arg("host") != "any", st.arg("host")),
	}
}

func (s *session) observeACLs(path string, resp kmsg.Response) {
	s.answer[path+".ErrorCode"] = errorName(append(aclprobe.Errors(resp), 0)[0])
	s.answer[path+".Bindings"] = strings.ReplaceAll(strings.Join(aclprobe.Bindings(resp), "; "), s.prefix, "")
}
