import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.avro.Schema;

/**
 * Reads lines "one TAB other", perhaps followed by TAB and a schema that the first refers to. Prints
 * SAME or DIFFERENT for each, or for a line with one schema, whether it is VALID as a new one.
 */
public class Sameness {
    public static void main(String[] arguments) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            try {
                System.out.println(verdict(line.split("\t")));
            } catch (RuntimeException error) {
                System.out.println("INVALID");
            }
        }
    }

    static String verdict(String[] texts) {
        if (texts.length == 1) {
            new Schema.Parser().setValidateDefaults(true).parse(texts[0]);
            return "VALID";
        }
        var parser = new Schema.Parser().setValidateDefaults(false);
        if (texts.length > 2) {
            parser.parse(texts[2]);
        }
        Schema one = parser.parse(texts[0]);
        Schema other = new Schema.Parser().setValidateDefaults(false).parse(texts[1]);
        return one.equals(other) && notes(one).equals(notes(other)) ? "SAME" : "DIFFERENT";
    }

    // What equals() leaves out, and a registry has to keep.
    static List<Object> notes(Schema root) {
        var found = new ArrayList<Object>();
        collect(root, new HashSet<>(), found);
        return found;
    }

    static void collect(Schema schema, Set<String> seen, List<Object> found) {
        switch (schema.getType()) {
            case ARRAY -> collect(schema.getElementType(), seen, found);
            case MAP -> collect(schema.getValueType(), seen, found);
            case UNION -> schema.getTypes().forEach(branch -> collect(branch, seen, found));
            case RECORD, ENUM, FIXED -> {
                if (!seen.add(schema.getFullName())) {
                    return;
                }
                found.add(schema.getDoc());
                found.add(schema.getAliases());
                if (schema.getType() == Schema.Type.ENUM) {
                    found.add(schema.getEnumDefault());
                } else if (schema.getType() == Schema.Type.RECORD) {
                    for (Schema.Field field : schema.getFields()) {
                        found.add(field.doc());
                        found.add(field.aliases());
                        collect(field.schema(), seen, found);
                    }
                }
            }
            default -> {}
        }
    }
}
