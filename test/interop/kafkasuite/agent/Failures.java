package agent;

import java.util.*;
import java.util.stream.*;

/** Collects the failures of the running test, one line each. */
public final class Failures {
    private static final int MAX_PLACES = 30, CONTEXT = 40;
    /** The helpers that catch a failed assertion. */
    private static final String CATCHERS = "retry.*|tryUntil.*|waitFor.*|assertThrows";
    private static final Map<String, String> BY_PLACE = new LinkedHashMap<>();

    /** Lets a test continue after a failed assertEquals, so that an expected difference does not hide others. The test still fails. */
    @Hook(in = "AssertEquals", methods = "failNotEqual")
    public static synchronized Object addMismatch(Call call) {
        Exception here = new Exception();
        boolean caught = Stream.of(here.getStackTrace()).anyMatch(frame -> frame.getMethodName().matches(CATCHERS));
        if (caught || !Runner.inTestBody || BY_PLACE.size() >= MAX_PLACES) return Call.PROCEED;
        BY_PLACE.putIfAbsent(place(here), contrast(String.valueOf(call.args()[0]), String.valueOf(call.args()[1])));
        return null;
    }

    static synchronized void add(Throwable thrown) {
        Throwable cause = thrown;
        while (cause.getCause() != null) cause = cause.getCause();
        BY_PLACE.put(place(thrown), cause.getClass().getSimpleName() + ": " + cause.getMessage());
        thrown.printStackTrace();
    }

    static synchronized List<String> take() {
        var lines = BY_PLACE.entrySet().stream().map(e -> (e.getKey() + " " + e.getValue()).replaceAll("\\s+", " ")).toList();
        BY_PLACE.clear();
        return lines;
    }

    /** Omits most of what two values have in common at their ends. */
    private static String contrast(String expected, String actual) {
        int head = Math.max(0, Arrays.mismatch(expected.toCharArray(), actual.toCharArray())), tail = 0;
        int rest = Math.min(expected.length(), actual.length()) - head;
        while (tail < rest && expected.charAt(expected.length() - 1 - tail) == actual.charAt(actual.length() - 1 - tail)) tail++;
        int from = Math.max(0, head - CONTEXT), cut = Math.max(0, tail - CONTEXT);
        return "expected <%s> but was <%s>"
                .formatted(expected.substring(from, expected.length() - cut), actual.substring(from, actual.length() - cut));
    }

    private static String place(Throwable thrown) {
        return Stream.of(thrown.getStackTrace()).filter(frame -> frame.getClassName().matches(".*kafka.*Test(Base)?\\$?")).limit(2)
                .map(frame -> frame.getMethodName() + ":" + frame.getLineNumber()).collect(Collectors.joining(" ", "[", "]"));
    }
}
