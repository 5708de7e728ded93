package agent;

/**
 * Marks a public static method that takes a {@link Call}, and runs in place of methods of Kafka. Its result becomes theirs, unless it is
 * {@link Call#PROCEED}.
 */
public @interface Hook {
    /** Simple class names. The lists cover both versions of Kafka, so not every class need have every method. */
    String[] in();

    /** Method names. With "new", the hook runs after the constructor. */
    String[] methods();
}
