import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.hadoop.HadoopTables;

/** Prints the column "line" of the Iceberg table in a directory. */
public class IcebergScan {
    public static void main(String[] args) throws Exception {
        try (var rows = IcebergGenerics.read(new HadoopTables().load(args[0])).build()) {
            rows.forEach(row -> System.out.println(row.getField("line")));
        }
    }
}
