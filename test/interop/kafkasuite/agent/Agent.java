package agent;

import java.io.ByteArrayInputStream;
import java.lang.instrument.*;
import java.security.ProtectionDomain;
import java.util.*;
import javassist.*;

/** Inserts the {@link Hook}s into Kafka's classes as they are loaded. */
public final class Agent implements ClassFileTransformer {
    /** By simple class name and method name. */
    private final Map<String, Map<String, CtMethod>> hooks = new HashMap<>();

    public static void premain(String args, Instrumentation jvm) throws Exception {
        jvm.addTransformer(new Agent("agent.BrokerHooks", "agent.ControllerHooks", "agent.HelperHooks", "agent.Failures"));
    }

    /** Reads class files, because reflection would load some of Kafka's classes before they can be changed. */
    private Agent(String... sources) throws Exception {
        for (CtClass source : ClassPool.getDefault().get(sources)) {
            for (CtMethod method : source.getDeclaredMethods()) {
                if (!(method.getAnnotation(Hook.class) instanceof Hook hook)) continue;
                for (String type : hook.in()) {
                    for (String name : hook.methods()) hooks.computeIfAbsent(type, t -> new HashMap<>()).put(name, method);
                }
            }
        }
    }

    @Override
    public byte[] transform(ClassLoader loader, String path, Class<?> old, ProtectionDomain domain, byte[] bytes) {
        var byMethod = path == null ? null : hooks.get(path.substring(path.lastIndexOf('/') + 1));
        if (byMethod == null || !path.matches(".*(kafka|jupiter)/.*")) return null;
        try {
            return insertHooks(bytes, byMethod);
        } catch (Throwable e) { // the JVM would ignore it, and the tests would pass on Kafka's broker
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        }
    }

    private synchronized byte[] insertHooks(byte[] bytes, Map<String, CtMethod> byMethod) throws Exception {
        CtClass type = ClassPool.getDefault().makeClass(new ByteArrayInputStream(bytes), false);
        for (CtMethod method : type.getDeclaredMethods()) {
            CtMethod hook = byMethod.get(method.getName());
            if (hook == null || Modifier.isAbstract(method.getModifiers())) continue;
            String assign = hook.getReturnType() == CtClass.voidType ? "" : "result = ";
            String value = method.getReturnType() == CtClass.voidType ? "" : "($r) result";
            method.insertBefore("{ Object result = null; %s if (result != agent.Call.PROCEED) return %s; }"
                    .formatted(assign + invocation(hook, method), value));
        }
        if (byMethod.containsKey("new")) {
            CtConstructor constructor = type.getDeclaredConstructors()[0];
            constructor.insertAfter(invocation(byMethod.get("new"), constructor));
        }
        return type.toBytecode();
    }

    private static String invocation(CtMethod hook, CtBehavior target) {
        String receiver = Modifier.isStatic(target.getModifiers()) ? "null" : "$0";
        return "%s.%s(new agent.Call(\"%s\", %s, $args));"
                .formatted(hook.getDeclaringClass().getName(), hook.getName(), target.getName(), receiver);
    }
}
