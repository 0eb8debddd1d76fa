Apache Kafka: '4.3'
