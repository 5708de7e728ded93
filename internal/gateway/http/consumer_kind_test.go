package http_test

import "testing"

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
