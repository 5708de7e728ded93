package agent;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.lang.reflect.Method;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.*;
import org.junit.platform.engine.*;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/** Reads jobs from its input, runs their tests one at a time, and writes events. Both are lines of JSON, which jvm_test.go describes. */
public final class Runner implements TestExecutionListener, ExecutionCondition, InvocationInterceptor {
    /** An empty pattern is decoded as null. */
    public record Job(String className, String log, Pattern run, Pattern skip, Pattern cluster, int limitSeconds) {}

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final PrintStream EVENTS = System.out;
    private static final ScheduledExecutorService TIMER = Executors.newSingleThreadScheduledExecutor();

    private static Job job;
    static volatile File log;
    static volatile boolean nodePerBroker;
    /** False during a test's setup and teardown. */
    static volatile boolean inTestBody;
    private long startedAt;

    public static void main(String[] args) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly)));
        TIMER.execute(() -> {}); // if its thread started during a test, Kafka would report a leak
        try (Scanner input = new Scanner(System.in)) {
            // Kafka's own filter would leave out the tests that it has marked as flaky.
            Launcher launcher = LauncherFactory.create(LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build());
            while (input.hasNextLine()) {
                job = JSON.readValue(input.nextLine(), Job.class);
                runJob(launcher);
            }
        } catch (Throwable e) {
            e.printStackTrace();
        }
        System.exit(0); // failed tests leave threads behind
    }

    private static void runJob(Launcher launcher) throws IOException {
        log = new File(job.log);
        System.setErr(new PrintStream(new FileOutputStream(log, true)));
        System.setOut(System.err);
        PostDiscoveryFilter selected = test -> FilterResult.includedIf(job.run == null
                || !(test.getSource().orElse(null) instanceof MethodSource method) || job.run.matcher(method.getMethodName()).find());
        launcher.execute(LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(job.className)).filters(selected)
                .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled") // the job has one limit for all tests
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true").build(), new Runner());
        Cluster.forgetAll();
        emit(Map.of("done", true));
    }

    private static void emit(Map<String, ?> event) {
        String line = JSON.valueToTree(event).toString();
        EVENTS.println(line);
        System.err.println(line);
    }

    /** Reports a problem that no expected failure can excuse. */
    static void reportError(String text) {
        emit(Map.of("error", text));
    }

    /** Returns Class.method, followed by #n for a variant. */
    private static String nameOf(String method, String uniqueId) {
        String variant = uniqueId.matches(".*#\\d+]") ? uniqueId.substring(uniqueId.lastIndexOf('#'), uniqueId.length() - 1) : "";
        return job.className.substring(job.className.lastIndexOf('.') + 1) + "." + method + variant;
    }

    /** JUnit calls this before it sets up a class or a test. */
    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        String method = context.getTestMethod().map(Method::getName).orElse(""), title = context.getDisplayName();
        nodePerBroker = job.cluster != null && job.cluster.matcher(method).matches();
        if (title.contains("Type=Raft-") && !title.contains(" [1] ")) {
            return ConditionEvaluationResult.disabled("repeats a test with other controllers or broker settings");
        }
        boolean skipped = !method.isEmpty() && job.skip.matcher(nameOf(method, context.getUniqueId()) + " " + title).find();
        return skipped ? ConditionEvaluationResult.disabled("skipped") : ConditionEvaluationResult.enabled("selected");
    }

    @Override
    public void interceptTestTemplateMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> method, ExtensionContext context)
            throws Throwable {
        interceptTestMethod(test, method, context);
    }

    @Override
    public void interceptTestMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> method, ExtensionContext context)
            throws Throwable {
        Future<?> alarm = TIMER.scheduleAtFixedRate(Thread.currentThread()::interrupt, job.limitSeconds, 1, TimeUnit.SECONDS);
        inTestBody = true;
        try {
            test.proceed();
        } finally {
            inTestBody = false;
            alarm.cancel(false);
            Thread.interrupted();
        }
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        startedAt = System.currentTimeMillis();
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        result.getThrowable().ifPresent(Failures::add);
        List<String> failures = Failures.take();
        if (test.isTest() && test.getSource().orElse(null) instanceof MethodSource method) {
            double seconds = (System.currentTimeMillis() - startedAt) / 1e3;
            emit(Map.of("test", nameOf(method.getMethodName(), test.getUniqueId()), "seconds", seconds, "failures", failures));
        } else if (!failures.isEmpty()) {
            reportError(test.getDisplayName() + " " + failures);
        }
    }
}
