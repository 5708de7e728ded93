package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// searchToTheEnd interrupts a search of many requests with a stop and with failures. It must scan each record once.
func (f *recordFixture) searchToTheEnd(t *testing.T) {
	var records []*kgo.Record
	for i := range 6 {
		records = append(records, &kgo.Record{Topic: "scanned", Value: fmt.Append(nil, "needle-", i)})
	}
	f.produce(t, records...)
	f.openTopic("scanned")
	// Each request returns one match, and takes the next step of window.plan.
	f.check(f.eval(`(window.direct = fetch, window.plan = ['pass', 'hold'], window.fetch = async (url, o) => {
		if (!url.searchParams.has('text')) return direct(url, o);
		const step = plan.shift();
		if (step === 'drop') throw new TypeError('lost');
		if (step === 'refuse') return Response.json({reason: 'the disk failed'}, {status: 500});
		if (step === 'hold') await new Promise((resolve) => { window.release = resolve; });
		url.searchParams.set('count', 1);
		return direct(url, o);
	})`, nil))
	f.choose("Partition", "0")
	f.fill("Contains", "needle")
	f.press("Enter")
	f.wait(`window.release && says('Searched 1 of up to')`)
	f.lists("needle-5")
	f.shots("searching")
	f.click("Stop")
	f.says("1 searched so far")
	f.check(f.eval(`(plan.push('drop', 'pass', 'refuse'), release())`, nil))
	f.click("Continue searching")
	f.says("The disk failed.")
	f.click("Try again")
	f.says("6 records · 7 searched, to the end")
	f.check(f.eval(`window.fetch = direct`, nil))

	dir := t.TempDir()
	f.check(f.b.call("", "Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": dir}, nil))
	f.click("Download")
	var saved []string
	testwait.For(t, "the download", func() bool {
		data, _ := os.ReadFile(filepath.Join(dir, "scanned.jsonl")) // missing until it is complete
		saved = regexp.MustCompile(`-\d`).FindAllString(string(data), -1)
		return len(saved) == len(records)
	})
	if got := strings.Join(saved, ""); got != "-0-1-2-3-4-5" {
		t.Errorf("the download is not in offset order: %s", got)
	}

	f.check(f.eval(`field('Appended before').value = '2020-01-01T00:00'`, nil))
	f.click("Search")
	f.wait(`says('No matching records') && location.hash.includes('until=2020-01-01T00')`)
	f.click("Fewer options")
	f.says("More options (1 in use)")
}

// handleOneRecord folds and copies a value in Kafka Connect's envelope, and makes a column of a field beyond the preview.
func (f *recordFixture) handleOneRecord(t *testing.T) {
	value := `{"schema":{"doc":"` + strings.Repeat("x", 400) + `"},"payload":{"a,b":[{},9007199254740993]}}`
	f.produce(t, &kgo.Record{Topic: "scanned", Partition: 1, Value: []byte(value)})
	f.visit("#/topics/scanned?partition=1&from=offset&offset=0&open=1")
	f.click("Fold schema")
	f.wait(`document.querySelector('pre').innerText.includes('"schema": {},')`)
	f.shots("folded")
	f.check(f.eval(`(Object.defineProperty(navigator, 'clipboard', {value: undefined}),
		window.addEventListener('copy', (event) => { window.copied = event.clipboardData.getData('text/plain'); }))`, nil))
	f.click("Copy value")
	f.wait(`says('Copied the value.') && copied.replace(/\s/g, '') === ` + quote(value))

	f.click(`Show payload["a,b"][1] as a column`)
	f.cells("0", "1", "*", "*", "null", "9007199254740993")
	f.check(f.eval(`location.hash = location.hash.replace('partition=1', 'partition=0')`, nil))
	f.cells("0", "0", "*", "*", "null", "–", "first")
	f.size(390, 700)
	f.wait(`!control('Queues')?.closest('.pages') && row('first').getBoundingClientRect().bottom + scrollY < innerHeight`)
	f.click("Menu")
	f.wait(`control('Overview')`)
	f.size(1280, 900)
	f.click(`Remove the column payload["a,b"][1]`)
	f.cells("0", "0", "*", "*", "null", "first")
}

// produceAgain repeats records that no text field can hold unchanged.
func (f *recordFixture) produceAgain(t *testing.T) {
	originals := []*kgo.Record{
		{Key: []byte("a\nb"), Value: []byte("c\r\nd"), Headers: []kgo.RecordHeader{
			{Key: "n"}, {Key: "n", Value: []byte("(null)")}, {Key: "a=b", Value: []byte(" x\n")}, {Key: "raw", Value: []byte{0xff}},
		}},
		{Key: []byte{}},
		{Value: f.vectors["json"]},
	}
	consumer := f.newKafkaClient(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"scanned": {2: kgo.NewOffset().AtStart()}}))
	defer consumer.Close()
	for _, r := range originals {
		r.Topic, r.Partition = "scanned", 2
		f.produce(t, r)
		f.visit(fmt.Sprint("#/topics/scanned?partition=2&from=offset&open=1&offset=", r.Offset))
		f.cells(fmt.Sprint(r.Offset), "2")
		f.click("Produce again")
		f.click("Produce")
		f.says(fmt.Sprintf("Produced to partition 2 at offset %d.", r.Offset+1))
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var got []kgo.Record
	for len(got) < 2*len(originals) {
		f.check(ctx.Err())
		for _, r := range consumer.PollFetches(ctx).Records() {
			got = append(got, kgo.Record{Key: r.Key, Value: r.Value, Headers: append([]kgo.RecordHeader{}, r.Headers...)})
		}
	}
	for i := range originals {
		if !reflect.DeepEqual(got[2*i], got[2*i+1]) {
			t.Errorf("the copy of %+v is %+v", got[2*i], got[2*i+1])
		}
	}
}
