package console

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// abortTransaction goes from a topic whose consumers wait to the transaction that blocks it, and aborts that.
func (u *kafkaUser) abortTransaction() {
	const id = "007 <script>/../?&#%\n注文"
	for _, name := range []string{id, ".."} {
		producer := u.kafkaClient(kgo.TransactionalID(name), kgo.TransactionTimeout(time.Hour))
		u.check(producer.BeginTransaction())
		u.check(producer.ProduceSync(u.t.Context(), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr())
	}
	u.click("Transactions")
	u.cells(id, "Open", "*", "1 h", "1", "iggy")
	u.cells("orders", "0", "*", "2", "*", id)
	u.shots("transactions")
	u.click("..")
	u.heading("..")
	u.cells("orders", "0", "*", "1")
	u.shots("transaction")
	u.click("orders")
	u.says("Consumers are waiting for a transaction of")
	u.shot("blocked topic")
	u.clickOn("document.querySelector('.warning a')")
	u.heading(id)
	u.click("Abort")
	u.shot("abort transaction")
	u.click("Abort transaction")
	u.says("Transaction aborted.")
	u.click("Transactions")
	u.cells("orders", "0", "*", "*", "*", "..")
	u.choose("State", "All IDs")
	u.cells(id, "Aborted")
}
