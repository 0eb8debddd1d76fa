import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Does with each job what its header "do" says for that delivery.
 *
 * <p>Arguments: the brokers, then for each shift a group, a topic and a number of deliveries.
 */
public class Worker {
    public static void main(String[] arguments) {
        for (int at = 1; at < arguments.length; at += 3) {
            work(arguments[0], arguments[at], arguments[at + 1], Integer.parseInt(arguments[at + 2]));
        }
    }

    static void work(String brokers, String group, String topic, int deliveries) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", brokers, "group.id", group, "share.acknowledgement.mode", "explicit");
        var text = new StringDeserializer();
        try (var consumer = new KafkaShareConsumer<>(settings, text, text)) {
            consumer.subscribe(List.of(topic));
            while (deliveries > 0) {
                for (var job : consumer.poll(Duration.ofMillis(200))) {
                    deliveries--;
                    String[] plan = new String(job.headers().lastHeader("do").value()).split(" ");
                    String step = plan[job.deliveryCount().orElseThrow() - 1];
                    if (step.equals("LEAVE")) {
                        return;
                    }
                    consumer.acknowledge(job, AcknowledgeType.valueOf(step));
                }
                consumer.commitSync();
            }
        }
    }
}
