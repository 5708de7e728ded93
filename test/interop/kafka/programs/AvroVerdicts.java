import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads lines with a reader's and a writer's schema. Prints the verdict, and the reader as Java spells it. Tabs separate the columns. */
public class AvroVerdicts {
  public static void main(String[] args) {
    new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split("\t")).forEach(pair -> {
      Schema reader = new Schema.Parser().parse(pair[0]);
      System.out.println(verdict(reader, new Schema.Parser().parse(pair[1])) + "\t" + reader);
    });
  }

  static String verdict(Schema reader, Schema writer) {
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
    } catch (AvroRuntimeException e) {
      if (!e.getMessage().contains("matches multiple fields")) {
        throw e;
      }
      return "AMBIGUOUS";
    }
  }
}
