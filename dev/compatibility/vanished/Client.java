import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** As python_clients.py: Client ROLE BOOTSTRAP TOPIC PARTITIONS KEY=VALUE… */
public class Client {
    private static final Map<Long, Long> waiting = new ConcurrentHashMap<>();
    private static final AtomicLong failed = new AtomicLong();
    private static long longest = 0;
    private static volatile long measuredFrom = Long.MAX_VALUE;
    private static boolean ready = false;

    private static synchronized void note(long began) {
        if (!ready) {
            ready = true;
            System.out.println("ready");
        }
        if (began >= measuredFrom) {
            longest = Math.max(longest, System.currentTimeMillis() - began);
        }
    }

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[1]);
        for (int i = 4; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        int partitions = Integer.parseInt(args[3]);
        Thread work = new Thread(() -> {
            if (args[0].equals("write")) {
                write(settings, args[2], partitions);
            } else {
                read(settings, args[2], partitions);
            }
        });
        work.setDaemon(true);
        work.start();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        lines.readLine();
        measuredFrom = System.currentTimeMillis();
        lines.readLine();
        waiting.values().forEach(Client::note);
        System.out.printf("%.2f %d%n", longest / 1000.0, failed.get());
        System.out.flush();
        Runtime.getRuntime().halt(0);
    }

    private static void write(Properties settings, String topic, int partitions) {
        KafkaProducer<byte[], byte[]> producer =
            new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        for (long number = 0; ; ) {
            for (int partition = 0; partition < partitions; partition++) {
                long own = number++;
                waiting.put(own, System.currentTimeMillis());
                producer.send(new ProducerRecord<>(topic, partition, null, new byte[1]), (_m, error) -> {
                    note(waiting.remove(own));
                    if (error != null) {
                        failed.incrementAndGet();
                    }
                });
            }
            try {
                Thread.sleep(50);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private static void read(Properties settings, String topic, int partitions) {
        KafkaConsumer<byte[], byte[]> consumer =
            new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        List<TopicPartition> all = new ArrayList<>();
        for (int partition = 0; partition < partitions; partition++) {
            all.add(new TopicPartition(topic, partition));
        }
        consumer.assign(all);
        consumer.seekToEnd(all);
        while (true) {
            consumer.poll(Duration.ofMillis(100))
                .forEach(record -> note(record.timestamp()));
        }
    }
}
