package agent;

/** Ends a test that only Kafka's own broker can run. It is an Error so that it also ends the tests' retry loops. */
final class NeedsKafka extends Error {
    NeedsKafka(String reason) {
        super(reason);
    }
}
