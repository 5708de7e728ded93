import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Reads lines with a subject in hexadecimal DER, a tab and mapping rules. Prints the subject and Kafka's principal for each, in hexadecimal
 * UTF-8, or "-" for a principal if no rule matches.
 */
public class Principals {
    public static void main(String[] args) throws IOException {
        HexFormat hex = HexFormat.of();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = line.split("\t");
            String subject = new X500Principal(hex.parseHex(fields[0])).getName();
            String principal;
            try {
                principal = hex.formatHex(SslPrincipalMapper.fromRules(fields[1]).getName(subject).getBytes(StandardCharsets.UTF_8));
            } catch (SslPrincipalMapper.NoMatchingRule e) {
                principal = "-";
            }
            System.out.println(hex.formatHex(subject.getBytes(StandardCharsets.UTF_8)) + " " + principal);
        }
    }
}
