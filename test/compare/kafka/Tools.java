import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;

/**
 * Runs Kafka's performance tools one after another in one JVM, so that a run measures compiled code. Each line of standard input has a
 * class name and its arguments, separated by tabs. The tool's output is followed by the line "done".
 */
public class Tools {
    public static void main(String[] unused) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split("\t");
            Object args = Arrays.copyOfRange(words, 1, words.length);
            Class.forName("org.apache.kafka.tools." + words[0]).getMethod("main", String[].class).invoke(null, args);
            System.out.println("done");
        }
    }
}
