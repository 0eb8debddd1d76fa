import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.StreamingRuntimeContext;

/**
 * Numbers the records of each key, exactly once, in a cluster within this process.
 *
 * <p>The settings are system properties; see flink.py. Each line of the input is a command:
 * "freeze" or "savepoint". The process ends with its input.
 */
public class FlinkJob {
  static volatile long latestCheckpoint;
  static volatile long freezeAt = Long.MAX_VALUE;

  public static class Count extends RichMapFunction<String, String>
      implements CheckpointedFunction {
    private transient ValueState<Long> seen;

    public void initializeState(FunctionInitializationContext context) {
      seen = context.getKeyedStateStore().getState(new ValueStateDescriptor<>("seen", Types.LONG));
    }

    public String map(String value) throws Exception {
      seen.update(seen.value() == null ? 1 : seen.value() + 1);
      return value + ":" + seen.value();
    }

    public void snapshotState(FunctionSnapshotContext context) {
      latestCheckpoint = context.getCheckpointId();
      if (latestCheckpoint >= freezeAt) {
        // The checkpoint completes, but the task's thread sleeps instead of committing it.
        System.out.println("FROZEN " + latestCheckpoint);
        ((StreamingRuntimeContext) getRuntimeContext())
            .getProcessingTimeService()
            .registerTimer(0, time -> Thread.sleep(600_000));
      }
    }
  }

  static StreamExecutionEnvironment environment(String folder) {
    var config = new Configuration();
    for (var key : List.of("rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host")) {
      config.setString(key, "127.0.0.1");
    }
    config.setString("io.tmp.dirs", folder);
    config.setString("execution.checkpointing.dir", "file://" + folder);
    if (!System.getProperty("restore").isEmpty()) {
      config.setString("execution.state-recovery.path", System.getProperty("restore"));
    }
    var environment =
        StreamExecutionEnvironment.createLocalEnvironment(Integer.getInteger("subtasks"), config);
    environment.enableCheckpointing(2_000);
    return environment;
  }

  static KafkaSource<String> source(String bootstrap, String topic) {
    return KafkaSource.<String>builder()
        .setBootstrapServers(bootstrap)
        .setTopics(topic)
        .setGroupId(topic)
        .setProperty("partition.discovery.interval.ms", "2000")
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
  }

  /** Has the settings of docs/guides/flink-and-spark.md. */
  static KafkaSink<String> sink(String bootstrap, String topic) {
    return KafkaSink.<String>builder()
        .setBootstrapServers(bootstrap)
        .setRecordSerializer(
            KafkaRecordSerializationSchema.builder()
                .setTopic(topic)
                .setKeySerializationSchema(new SimpleStringSchema())
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(topic)
        .setTransactionNamingStrategy(
            TransactionNamingStrategy.valueOf(System.getProperty("naming")))
        .setProperty("transaction.timeout.ms", "900000")
        .build();
  }

  public static void main(String[] arguments) throws Exception {
    String bootstrap = System.getProperty("bootstrap");
    String folder = System.getProperty("folder");
    long keys = Long.getLong("keys");
    var environment = environment(folder);
    environment
        .fromSource(
            source(bootstrap, System.getProperty("input")), WatermarkStrategy.noWatermarks(), "in")
        .uid("in")
        .keyBy(value -> Long.parseLong(value) % keys, Types.LONG)
        .map(new Count())
        .uid("count")
        .sinkTo(sink(bootstrap, System.getProperty("output")))
        .uid("out");
    var job = environment.executeAsync();
    var commands = new BufferedReader(new InputStreamReader(System.in));
    for (String command; (command = commands.readLine()) != null; ) {
      if (command.equals("freeze")) {
        freezeAt = latestCheckpoint + 2;
      } else {
        var saved = job.stopWithSavepoint(false, "file://" + folder, SavepointFormatType.CANONICAL);
        System.out.println("SAVED " + saved.get());
      }
    }
    Runtime.getRuntime().halt(0);
  }
}
