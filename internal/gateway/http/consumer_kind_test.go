package http_test

import (
	"fmt"
	"regexp"
	"testing"
)

func TestExternalGroupOffsets(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const offsets, kind = " /streams/s/topics/t/consumer-offsets", "&consumer_kind=external_group"
	root.want(204, "PUT"+offsets, `{"consumer_kind":"external_group","consumer_id":"g","partition_id":1,"offset":50}`)
	root.want(200, "GET"+offsets+"?consumer_id=g&partition_id=1"+kind, "").is(`{"partition_id":1,"current_offset":0,"stored_offset":50}`)
	root.want(404, "GET"+offsets+"?consumer_id=g&partition_id=1&consumer_kind=consumer", "")
	root.want(400, "GET"+offsets+"?consumer_id=g&partition_id=1&consumer_kind=other", "")
	root.refused(501, 5, "feature_unavailable", "GET"+messages+"?consumer_id=g&partition_id=1"+kind, "")
	root.refused(501, 5, "feature_unavailable", "GET"+messages+"?consumer_id=g&consumer_kind=consumer_group", "")
	root.want(204, "DELETE"+offsets+"/g?partition_id=1"+kind, "")
	root.want(404, "GET"+offsets+"?consumer_id=g&partition_id=1"+kind, "")
}

func TestOffsetOfMissingGroup(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const offsets, query = " /streams/s/topics/t/consumer-offsets", "partition_id=1&consumer_kind=consumer_group"
	const rest = `"consumer_kind":"consumer_group","partition_id":1,"offset":0}`
	root.refused(404, 5003, "consumer_group_name_not_found", "PUT"+offsets, `{"consumer_id":"typo",`+rest)
	root.refused(404, 5000, "consumer_group_id_not_found", "PUT"+offsets, `{"consumer_id":9,`+rest)
	root.refused(404, 5003, "consumer_group_name_not_found", "DELETE"+offsets+"/typo?"+query, "")
	root.refused(404, 5000, "consumer_group_id_not_found", "DELETE"+offsets+"/9?"+query, "")
	root.want(404, "GET"+offsets+"?consumer_id=typo&"+query, "")
}

func TestTransactionCommitsExternalGroupByID(t *testing.T) {
	t.Parallel()
	root := startAsRoot(t)
	root.topic()
	const topic = " /streams/s/topics/t/"
	root.want(200, "POST"+topic+"consumer-groups", `{"name":"g"}`)
	root.want(204, "PUT"+topic+"consumer-offsets", `{"consumer_kind":"external_group","consumer_id":"g","partition_id":1,"offset":50}`)
	producer := root.want(200, "POST /transactions/init", `{"transactional_id":"x"}`)
	root.want(200, "POST /transactions", fmt.Sprintf(`{"transactional_id":"x","producer_id":%s,"epoch":0,"offsets":[{"stream_id":"s",
		"topic_id":"t","consumer_kind":"external_group","consumer_id":0,"partition_id":1,"offset":60,"expected_offset":50}]}`,
		regexp.MustCompile(`"producer_id":("?\d+"?)`).FindSubmatch(producer.body)[1]))
	root.want(200, "GET"+topic+"consumer-offsets?consumer_id=g&partition_id=1&consumer_kind=external_group", "").
		is(`{"partition_id":1,"current_offset":0,"stored_offset":60}`)
}
