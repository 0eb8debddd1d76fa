import java.io.BufferedReader;
import java.io.File;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.InputStreamReader;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Uses only what Kafka 0.11 has: write|read|administer BOOTSTRAP AUTHORITY USER PASSWORD TOPIC. */
public class OldClient {
    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[1]);
        settings.put("security.protocol", "SASL_SSL");
        settings.put("ssl.truststore.location", trustStore(arguments[2]));
        settings.put("sasl.mechanism", "SCRAM-SHA-512");
        settings.put("sasl.jaas.config", String.format(
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";",
            arguments[3], arguments[4]));
        switch (arguments[0]) {
            case "write" -> write(settings, arguments[5]);
            case "read" -> read(settings, arguments[5]);
            default -> administer(settings, arguments[5]);
        }
    }

    /** Clients before 2.7 cannot read PEM files. */
    static String trustStore(String authority) throws Exception {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        store.setCertificateEntry("authority",
            CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(authority)));
        File file = File.createTempFile("authority", ".jks");
        file.deleteOnExit();
        try (FileOutputStream output = new FileOutputStream(file)) {
            store.store(output, new char[0]);
        }
        return file.getPath();
    }

    static void write(Properties settings, String topic) throws Exception {
        settings.put("acks", "all");
        settings.put("retries", "1000");
        StringSerializer text = new StringSerializer();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(settings, text, text)) {
            for (String line; (line = lines.readLine()) != null; ) {
                producer.send(new ProducerRecord<>(topic, line)).get();
            }
        }
    }

    @SuppressWarnings("deprecation")
    static void read(Properties settings, String topic) {
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        StringDeserializer text = new StringDeserializer();
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, text, text);
        consumer.subscribe(List.of(topic));
        while (true) {
            for (ConsumerRecord<String, String> record : consumer.poll(500)) {
                System.out.println(record.value());
            }
        }
    }

    static void administer(Properties settings, String topic) throws Exception {
        try (AdminClient admin = AdminClient.create(settings)) {
            NewTopic wanted = new NewTopic(topic, 2, (short) 3).configs(Map.of("retention.ms", "5000"));
            admin.createTopics(List.of(wanted)).all().get();
            int partitions = admin.describeTopics(List.of(topic)).all().get().get(topic).partitions().size();
            System.out.println(partitions + " partitions");
            ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            for (ConfigEntry entry : admin.describeConfigs(List.of(resource)).all().get().get(resource).entries()) {
                if (!entry.isDefault()) {
                    System.out.println(entry.name() + "=" + entry.value());
                }
            }
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }
}
