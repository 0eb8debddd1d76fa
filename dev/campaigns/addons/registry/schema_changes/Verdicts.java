import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads lines "reader TAB writer", and prints COMPATIBLE, INCOMPATIBLE or INVALID for each. */
public class Verdicts {
    public static void main(String[] arguments) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            System.out.println(verdict(line.split("\t")));
        }
    }

    static String verdict(String[] texts) {
        Schema reader, writer;
        try {
            reader = parse(texts[0]);
            writer = parse(texts[1]);
        } catch (RuntimeException error) {
            return "INVALID";
        }
        return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
    }

    // Like registries, which take the defaults that Kafka Connect's sources write.
    static Schema parse(String text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text);
    }
}
