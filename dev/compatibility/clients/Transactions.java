// Transactions of Kafka's own client: arguments, and what is printed, as clients/__init__.py has it.

import java.util.Collections;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

public class Transactions {
    interface Step { void run() throws Exception; }

    static String bootstrap, topic;

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        topic = arguments[1];
        tell("commit", () -> {
            try (KafkaProducer<String, String> producer = begun("commit", 60000)) {
                write(producer, "commit");
                producer.commitTransaction();
                producer.beginTransaction();
                write(producer, "commit");
                producer.commitTransaction();
            }
        });
        tell("abort", () -> {
            try (KafkaProducer<String, String> producer = begun("abort", 60000)) {
                write(producer, "abort");
                producer.abortTransaction();
            }
        });
        tell("offsets", () -> {
            try (KafkaProducer<String, String> producer = begun("offsets", 60000)) {
                write(producer, "offsets");
                producer.sendOffsetsToTransaction(
                    Collections.singletonMap(new TopicPartition(topic, 0), new OffsetAndMetadata(1)),
                    new ConsumerGroupMetadata(topic));
                producer.commitTransaction();
            }
        });
        tell("too late", () -> {
            try (KafkaProducer<String, String> producer = begun("late", 1000)) {
                write(producer, "late");
                Thread.sleep(4000);
                producer.commitTransaction();
            }
        });
        tell("replaced", () -> {
            try (KafkaProducer<String, String> producer = begun("replaced", 60000)) {
                write(producer, "replaced");
                begun("replaced", 60000).close();
                producer.commitTransaction();
            }
        });
        tell("timeout above the maximum", () -> begun("long", 2000000).close());
        System.exit(0);
    }

    static void tell(String what, Step step) {
        String said = "ok";
        try {
            step.run();
        } catch (Exception error) {
            Throwable told = error;
            if (error.getClass() == KafkaException.class && error.getCause() != null) {
                told = error.getCause();
            }
            said = told.getClass().getSimpleName();
        }
        System.out.println(what + "\t" + said);
    }

    static KafkaProducer<String, String> begun(String name, int timeout) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("transactional.id", topic + "-" + name);
        settings.put("transaction.timeout.ms", timeout);
        KafkaProducer<String, String> producer =
            new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        return producer;
    }

    static void write(KafkaProducer<String, String> producer, String value) throws Exception {
        for (int partition = 0; partition < 2; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
        }
    }
}
