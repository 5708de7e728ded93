package agent;

import java.io.IOException;
import java.net.*;
import java.util.stream.IntStream;

/** Hands out this JVM's loopback ports in rotation. Failed tests leave clients running, which must not reach the next tests' nodes. */
final class Ports {
    private static final int FIRST = Integer.getInteger("suite.firstPort"), COUNT = Integer.getInteger("suite.ports");
    private static int used;

    /** Returns the first of n consecutive ports on which nothing listens. */
    static synchronized int take(int n) {
        for (int tried = 0; tried < COUNT; tried += n) {
            if (used + n > COUNT) used = 0;
            int first = FIRST + used;
            used += n;
            if (IntStream.range(first, first + n).allMatch(Ports::isFree)) return first;
        }
        throw new IllegalStateException("the ports from " + FIRST + " are in use; choose others with -port");
    }

    private static boolean isFree(int port) {
        try {
            new ServerSocket(port, 1, InetAddress.getLoopbackAddress()).close();
            return true;
        } catch (IOException inUse) {
            return false;
        }
    }
}
