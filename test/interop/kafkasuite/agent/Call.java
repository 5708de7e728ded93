package agent;

/** A call that a {@link Hook} has intercepted. The receiver of a static method is null. */
public record Call(String method, Object receiver, Object[] args) {
    /** The result with which a hook lets Kafka's method run. */
    public static final Object PROCEED = new Object();

    @SuppressWarnings("unchecked")
    <T> T arg(int index) {
        return (T) args[index];
    }
}
