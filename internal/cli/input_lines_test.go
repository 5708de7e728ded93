package cli

import "testing"

func TestCSVRowsAndKeywords(t *testing.T) {
	t.Parallel()
	r := newListenerRig(t, nil)
	const rows = "\"Lee, A\",\"two\r\n\r\n\"\"lines\"\"\"\r\nk,5\" disk\r\n"
	r.root("", "topic create t")
	r.stdin = rows
	r.root("", "topic produce t --csv -K , --compression LZ4")
	r.root("[Lee, A=two\r\n\r\n\"lines\"][k=5\" disk]", "topic consume t -o :END -f [%k=%v{RAW}]")
	r.root("", "message send kafka t --csv")
	r.root("[27][9]", "topic consume t -o 2:end -f [%V]")
	r.root("line 1 ends inside a quoted cell", "topic produce t")
	r.root("line 1 ends inside a quoted cell", "message send kafka t")
	r.root("", "topic alter-config t --set message.timestamp.type=logappendtime")
	r.root("", "queue create t q --start LATEST")
	r.root("", "quota set --user u PRODUCER_BYTE_RATE=1MB")
	r.root("", "quota remove --user u PRODUCER_BYTE_RATE")
	r.stdin = "a,1\rb,2\r \rc,3\r"
	r.run(0, "Sent 3 ", "topic produce t --csv")
	r.stdin = "a,\"b\nc\"\nd,\"e\n"
	r.run(1, "line 3 has a quote that is never closed", "topic produce t --csv")
	r.root("read as one backslash", `message send kafka t -H a=\\host x`)
}
